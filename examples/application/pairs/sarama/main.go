// Twelve mistakes with sarama, each beside the program without it: sarama-pairs MISTAKE careless|careful
// How each is tested stands in `pairs.txt`.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/IBM/sarama"
)

var (
	servers    = strings.Split(os.Getenv("KAFKA_BOOTSTRAP_SERVERS"), ",")
	isCareless = len(os.Args) > 2 && os.Args[2] == "careless"
)

var mistakes = map[string]func() error{
	"acks-one":            acksOne,
	"lost-answer":         lostAnswer,
	"in-flight":           inFlight,
	"commit-first":        commitFirst,
	"no-commit":           noCommit,
	"rebalance":           rebalance,
	"ignored-error":       ignoredError,
	"new-id":              newID,
	"read-uncommitted":    readUncommitted,
	"impatient":           impatient,
	"own-memory":          ownMemory,
	"outside-transaction": outsideTransaction,
}

func main() {
	log.SetFlags(0)
	if len(os.Args) < 3 || mistakes[os.Args[1]] == nil {
		log.Fatal("usage: sarama-pairs MISTAKE careless|careful")
	}
	if err := mistakes[os.Args[1]](); err != nil {
		log.Fatal(err)
	}
}

// The defaults of sarama, which acknowledge a record as soon as the leader has it, and write it again after a lost answer.
func defaults() *sarama.Config {
	config := sarama.NewConfig()
	config.ClientID = os.Args[1]
	config.Producer.Return.Successes = true // a SyncProducer needs it
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.MaxWaitTime = 100 * time.Millisecond // a heartbeat waits behind a fetch on the same connection
	return config
}

func idempotent() *sarama.Config {
	config := defaults()
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Retry.Max = 100 // of 100 ms: longer than an election
	config.Net.MaxOpenRequests = 1
	return config
}

func transactional(id string) *sarama.Config {
	config := idempotent()
	config.Producer.Transaction.ID = id
	return config
}

// Two kinds of configuration, by the argument of the program.
func choose(careless, careful *sarama.Config) *sarama.Config {
	if isCareless {
		return careless
	}
	return careful
}

func record(topic, key, value string) *sarama.ProducerMessage {
	message := &sarama.ProducerMessage{Topic: topic, Value: sarama.StringEncoder(value)}
	if key != "" {
		message.Key = sarama.StringEncoder(key)
	}
	return message
}

func order(number int) *sarama.ProducerMessage {
	return record("orders", fmt.Sprint("order ", number), "one book")
}

// Writes orders one after the other, with a pause after each.
func write(config *sarama.Config, count int, pause time.Duration) error {
	producer, err := sarama.NewSyncProducer(servers, config)
	if err != nil {
		return err
	}
	for number := range count {
		if _, _, err := producer.SendMessage(order(number)); err != nil {
			return err
		}
		time.Sleep(pause)
	}
	return producer.Close()
}

type handler func(sarama.ConsumerGroupSession, *sarama.ConsumerMessage) error

func (handler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (handler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (handle handler) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for {
		select {
		case message, isOpen := <-claim.Messages():
			if !isOpen {
				return nil
			}
			if err := handle(session, message); err != nil {
				log.Print("restarting after error: ", err)
				return err
			}
		case <-session.Context().Done():
			return nil
		}
	}
}

// Reads a topic until nothing has come for two seconds. `sessions`: how often it takes part in the group again after a rebalance.
func read(topic string, config *sarama.Config, sessions int, handle handler) error {
	group, err := sarama.NewConsumerGroup(servers, "packers", config)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var last atomic.Int64
	last.Store(time.Now().Add(10 * time.Second).UnixNano()) // the first record may wait for the group
	go func() {
		for time.Since(time.Unix(0, last.Load())) < 2*time.Second {
			time.Sleep(100 * time.Millisecond)
		}
		cancel()
	}()
	counted := func(session sarama.ConsumerGroupSession, message *sarama.ConsumerMessage) error {
		defer func() { last.Store(time.Now().UnixNano()) }()
		return handle(session, message)
	}
	for ; sessions > 0 && ctx.Err() == nil; sessions-- {
		if err := group.Consume(ctx, []string{topic}, handler(counted)); err != nil {
			return err
		}
	}
	return group.Close()
}

const always = 1_000

// `WaitForLocal` is the default: the leader alone has the record, and dies.
func acksOne() error {
	careless := defaults()
	careless.Producer.Retry.Max = 100
	return write(choose(careless, idempotent()), 400, 10*time.Millisecond)
}

// Idempotence is off by default, and then a record whose answer is lost is written again.
func lostAnswer() error {
	return write(choose(defaults(), idempotent()), 20, 0)
}

// Who takes the second attempt into their own hands writes a refused record behind the later ones.
func inFlight() error {
	config := idempotent()
	if isCareless {
		config = defaults()
		config.Producer.Retry.Max = 0
	}
	config.Producer.Flush.MaxMessages = 1
	producer, err := sarama.NewAsyncProducer(servers, config)
	if err != nil {
		return err
	}
	go func() {
		for number := range 20 {
			producer.Input() <- order(number)
			time.Sleep(10 * time.Millisecond)
		}
	}()
	for written := 0; written < 20; {
		select {
		case <-producer.Successes():
			written++
		case failed := <-producer.Errors():
			log.Print("resending after error: ", failed)
			time.Sleep(50 * time.Millisecond)
			producer.Input() <- failed.Msg
		}
	}
	return producer.Close()
}

// An order that is marked before it is packed is committed, whatever becomes of it.
func commitFirst() error {
	if err := write(idempotent(), 20, 0); err != nil {
		return err
	}
	producer, err := sarama.NewSyncProducer(servers, idempotent())
	if err != nil {
		return err
	}
	defer producer.Close()
	return read("orders", defaults(), always, func(session sarama.ConsumerGroupSession, message *sarama.ConsumerMessage) error {
		if isCareless {
			session.MarkMessage(message, "")
		}
		if _, _, err := producer.SendMessage(record("parcels", string(message.Key), "packed")); err != nil {
			return err
		}
		session.MarkMessage(message, "")
		return nil
	})
}

// Only marked records are committed. The next start reads everything again.
func noCommit() error {
	if err := write(idempotent(), 20, 0); err != nil {
		return err
	}
	return read("orders", defaults(), always, func(session sarama.ConsumerGroupSession, message *sarama.ConsumerMessage) error {
		if !isCareless {
			session.MarkMessage(message, "")
		}
		return nil
	})
}

// `Consume` returns without an error when the group is rebalanced, and has to be called again.
func rebalance() error {
	if err := write(idempotent(), 20, 0); err != nil {
		return err
	}
	config := defaults()
	config.Consumer.Group.Heartbeat.Interval = 300 * time.Millisecond
	sessions := always
	if isCareless {
		sessions = 1
	}
	return read("orders", config, sessions, func(session sarama.ConsumerGroupSession, message *sarama.ConsumerMessage) error {
		time.Sleep(100 * time.Millisecond)
		session.MarkMessage(message, "")
		return nil
	})
}

// An AsyncProducer says only in `Errors()` which records it has not written.
func ignoredError() error {
	config := idempotent()
	config.Producer.Return.Errors = !isCareless
	config.Producer.Flush.MaxMessages = 1
	producer, err := sarama.NewAsyncProducer(servers, config)
	if err != nil {
		return err
	}
	if isCareless {
		go func() {
			for range producer.Successes() {
			}
		}()
		for number := range 20 {
			producer.Input() <- order(number)
		}
		return producer.Close()
	}
	for number := range 20 {
		for isWritten := false; !isWritten; {
			producer.Input() <- order(number)
			select {
			case <-producer.Successes():
				isWritten = true
			case err := <-producer.Errors():
				log.Print("resending after error: ", err)
			}
		}
	}
	return producer.Close()
}

// A new transactional id for each start cannot end what the one before has left open.
func newID() error {
	starts := 0
	start := func() (sarama.SyncProducer, error) {
		id := "billing"
		if isCareless {
			id = fmt.Sprint("billing-", starts)
		}
		starts++
		return sarama.NewSyncProducer(servers, transactional(id))
	}
	producer, err := start()
	for number := 0; err == nil && number < 20; {
		failed := producer.BeginTxn()
		if failed == nil {
			_, _, failed = producer.SendMessage(record("invoices", "", fmt.Sprint("invoice ", number)))
		}
		if failed == nil {
			failed = producer.CommitTxn()
		}
		if failed == nil {
			number++
			continue
		}
		log.Print("commit failed: ", failed)
		_ = producer.Close()
		producer, err = start()
	}
	if err != nil {
		return err
	}
	return producer.Close()
}

// `ReadUncommitted` is the default: a letter for each invoice, also for those whose transaction is aborted.
func readUncommitted() error {
	billing, err := sarama.NewSyncProducer(servers, transactional("billing"))
	if err != nil {
		return err
	}
	for number := range 20 {
		if err := billing.BeginTxn(); err != nil {
			return err
		}
		if _, _, err := billing.SendMessage(record("invoices", fmt.Sprint("invoice ", number), "one book")); err != nil {
			return err
		}
		end := billing.CommitTxn
		if number%5 == 4 {
			end = billing.AbortTxn // the card was refused
		}
		if err := end(); err != nil {
			return err
		}
	}
	if err := billing.Close(); err != nil {
		return err
	}
	writer, err := sarama.NewSyncProducer(servers, idempotent())
	if err != nil {
		return err
	}
	defer writer.Close()
	config := defaults()
	if !isCareless {
		config.Consumer.IsolationLevel = sarama.ReadCommitted
	}
	return read("invoices", config, always, func(session sarama.ConsumerGroupSession, message *sarama.ConsumerMessage) error {
		_, _, err := writer.SendMessage(record("letters", string(message.Key), "dear customer"))
		if err == nil {
			session.MarkMessage(message, "")
		}
		return err
	})
}

// Three more attempts, 100 ms apart, are the default: fewer than an election takes.
func impatient() error {
	careless := defaults()
	careless.Producer.RequiredAcks = sarama.WaitForAll
	producer, err := sarama.NewSyncProducer(servers, choose(careless, idempotent()))
	if err != nil {
		return err
	}
	for number := range 40 {
		if _, _, err := producer.SendMessage(order(number)); err != nil {
			log.Print("write failed: ", err)
		}
		time.Sleep(20 * time.Millisecond)
	}
	return producer.Close()
}

// Who counts in memory begins anew where another process went on. The count belongs to the partition, so it is committed with the offset.
func ownMemory() error {
	producer, err := sarama.NewSyncProducer(servers, idempotent())
	if err != nil {
		return err
	}
	defer producer.Close()
	admin, err := sarama.NewClusterAdmin(servers, defaults())
	if err != nil {
		return err
	}
	defer admin.Close()
	for shift := range 2 {
		for number := range 10 {
			if _, _, err := producer.SendMessage(record("orders", "", fmt.Sprint("book ", shift*10+number+1))); err != nil {
				return err
			}
		}
		count := 0
		if !isCareless {
			offsets, err := admin.ListConsumerGroupOffsets("packers", map[string][]int32{"orders": {0}})
			if err != nil {
				return err
			}
			count, _ = strconv.Atoi(offsets.GetBlock("orders", 0).Metadata) // at first there is none
		}
		err := read("orders", defaults(), always, func(session sarama.ConsumerGroupSession, message *sarama.ConsumerMessage) error {
			if _, _, err := producer.SendMessage(record("numbered", "", fmt.Sprint("book ", count+1))); err != nil {
				return err
			}
			count++
			session.MarkMessage(message, strconv.Itoa(count))
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// What another producer writes is there at once, and stays if the transaction is aborted.
func outsideTransaction() error {
	producer, err := sarama.NewSyncProducer(servers, transactional("billing"))
	if err != nil {
		return err
	}
	invoices := producer
	if isCareless {
		if invoices, err = sarama.NewSyncProducer(servers, idempotent()); err != nil {
			return err
		}
		defer invoices.Close()
	}
	for number := 0; number < 20; {
		if err := producer.BeginTxn(); err != nil {
			return err
		}
		sale := fmt.Sprint("sale ", number)
		_, _, err := invoices.SendMessage(record("invoices", sale, "one book"))
		if err == nil {
			_, _, err = producer.SendMessage(record("ledger", sale, "20"))
		}
		if err == nil {
			err = producer.CommitTxn()
		}
		if err == nil {
			number++
			continue
		}
		log.Print("aborted: ", err)
		if err := producer.AbortTxn(); err != nil {
			return err
		}
	}
	return producer.Close()
}
