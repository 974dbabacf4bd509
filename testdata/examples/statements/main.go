// This service adds each order to its customer's statement, at least once and in the order of the input.
package main

import (
	"context"
	"flag"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var perRecord = flag.Bool("goroutine-per-record", false, "the bug: also process the orders of one customer concurrently")

func main() {
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(os.Getenv("SEEDLOG_BOOTSTRAP_SERVERS"), ",")...), kgo.ClientID("statements"),
		kgo.ConsumerGroup("statements"), kgo.ConsumeTopics("orders"), kgo.AllowAutoTopicCreation())
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
		process(client, fetches.Records())
	}
}

// process returns when all orders are written, because the next poll allows auto-commit to commit them.
func process(client *kgo.Client, orders []*kgo.Record) {
	var workers sync.WaitGroup
	defer workers.Wait()
	if *perRecord {
		for _, order := range orders {
			workers.Go(func() { write(client, order) })
		}
		return
	}
	byCustomer := map[string][]*kgo.Record{}
	for _, order := range orders {
		byCustomer[string(order.Key)] = append(byCustomer[string(order.Key)], order)
	}
	for _, orders := range byCustomer {
		workers.Go(func() { write(client, orders...) })
	}
}

func write(client *kgo.Client, orders ...*kgo.Record) {
	for _, order := range orders {
		time.Sleep(rand.N(20 * time.Millisecond)) // stands for a call to another service
		entry := &kgo.Record{Topic: "statements", Key: order.Key, Value: order.Value}
		if err := client.ProduceSync(context.Background(), entry).FirstErr(); err != nil {
			log.Fatal(err) // the next start repeats what is not committed
		}
	}
}
