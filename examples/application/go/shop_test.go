package shop

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOrdersSurviveTheCrashOfABroker(t *testing.T) {
	cluster := startCluster(t)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	producer, err := kgo.NewClient(kgo.SeedBrokers(cluster.servers...), kgo.AllowAutoTopicCreation())
	if err != nil {
		t.Fatal(err)
	}
	defer producer.Close()
	for number := range 100 {
		order := &kgo.Record{Topic: "orders", Value: []byte(fmt.Sprint("order ", number))}
		if err := producer.ProduceSync(ctx, order).FirstErr(); err != nil {
			t.Fatal(err)
		}
		if number == 50 {
			cluster.command(t, "crash leader(orders-0)")
		}
	}

	consumer, err := kgo.NewClient(kgo.SeedBrokers(cluster.servers...), kgo.ConsumerGroup("test"), kgo.ConsumeTopics("orders"))
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()
	for read := 0; read < 100; {
		fetches := consumer.PollFetches(ctx)
		if ctx.Err() != nil {
			t.Fatalf("timed out after reading %d orders", read)
		}
		for _, record := range fetches.Records() {
			if want := fmt.Sprint("order ", read); string(record.Value) != want {
				t.Fatalf("got %s, want %s", record.Value, want)
			}
			read++
		}
	}
}
