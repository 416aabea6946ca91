// franz-go, see ../README.md. Its argument is the file of the cases.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const session = 3300 * time.Millisecond

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func login(mechanism, who string) []kgo.Opt {
	kind := "SASL"
	if mechanism == "certificate" {
		kind = "MTLS"
	}
	file := func(name string) []byte { return must(os.ReadFile(os.Getenv(kind+"_FILES") + "/" + name)) }
	user, password, isWrong := strings.Cut(who, ":")
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(file("ca.pem"))
	options := []kgo.Opt{kgo.SeedBrokers(os.Getenv(kind)), kgo.DialTLSConfig(config), kgo.MetadataMinAge(50 * time.Millisecond)}
	if kind == "MTLS" {
		config.Certificates = []tls.Certificate{must(tls.X509KeyPair(file(user+".crt"), file(user+".key")))}
		return options
	}
	if !isWrong {
		password = string(file(user + ".password"))
	}
	return append(options, kgo.SASL(map[string]sasl.Mechanism{
		"PLAIN":         plain.Auth{User: user, Pass: password}.AsMechanism(),
		"SCRAM-SHA-256": scram.Auth{User: user, Pass: password}.AsSha256Mechanism(),
		"SCRAM-SHA-512": scram.Auth{User: user, Pass: password}.AsSha512Mechanism(),
	}[mechanism]))
}

func act(options []kgo.Opt, action string, arguments []string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	switch action {
	case "read":
		group := arguments[1]
		if group != "packers-night" {
			group += "-go"
		}
		options = append(options, kgo.ConsumeTopics(arguments[0]), kgo.ConsumerGroup(group), kgo.DisableAutoCommit())
	case "transact":
		options = append(options, kgo.TransactionalID(arguments[0]+"-go"))
	}
	client := must(kgo.NewClient(append(options, kgo.RecordRetries(3))...))
	defer client.Close()
	send := func(topic string) error {
		return client.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("order")}).FirstErr()
	}
	switch action {
	case "write":
		return "ok", send(arguments[0])
	case "write-late":
		if err := send(arguments[0]); err != nil {
			return "", err
		}
		time.Sleep(session)
		return "ok", send(arguments[0])
	case "read":
		return "ok", client.PollFetches(ctx).Err()
	case "transact":
		if err := client.BeginTransaction(); err != nil {
			return "", err
		}
		if err := send("orders"); err != nil {
			return "", err
		}
		return "ok", client.EndTransaction(ctx, kgo.TryCommit)
	case "create":
		_, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, arguments[0])
		return "ok", err
	default:
		topics, err := kadm.NewClient(client).ListTopics(ctx)
		return strings.Join(topics.Names(), " "), err
	}
}

func main() {
	for line := range strings.Lines(string(must(os.ReadFile(os.Args[1])))) {
		fields := strings.Split(strings.TrimSpace(line), "\t")
		outcome, err := act(login(fields[1], fields[2]), fields[3], fields[4:])
		if err != nil {
			outcome = err.Error()
		}
		fmt.Printf("%s: %s\n", fields[0], outcome)
	}
}
