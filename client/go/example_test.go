// These examples appear in the documentation. They need a cluster, so the tests only compile them.

package rasputin_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"time"

	rasputin "rasputin.example/rasputin.git/client/go"
)

var (
	ctx    = context.Background()
	client *rasputin.Client
)

func Example() {
	client, err := rasputin.New(rasputin.Config{Endpoints: []string{"node1", "node2", "node3"}})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()

	_, err = client.Set(ctx, "greeting", []byte("hello"), rasputin.WithTTL(time.Hour))
	if err != nil {
		log.Fatal(err)
	}
	entry, err := client.Get(ctx, "greeting")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(entry.Found, string(entry.Value))
}

func ExampleError() {
	_, err := client.Set(ctx, "order/17", []byte("paid"))
	var e *rasputin.Error
	switch {
	case errors.Is(err, rasputin.ErrOutcomeUnknown):
		fmt.Println("the order may be marked as paid")
	case errors.Is(err, rasputin.ErrQuotaExceeded):
		fmt.Println("the collection is full")
	case errors.As(err, &e):
		fmt.Println("nothing was written:", e.Code, e.Reason)
	}
}

func ExampleClient_Batch() {
	results, err := client.Batch(ctx, []rasputin.Op{rasputin.GetOp("a"), rasputin.GetOp("b")})
	if err != nil {
		log.Fatal(err)
	}
	for _, result := range results {
		if result.Err != nil {
			log.Fatal(result.Err)
		}
		fmt.Println(result.Get.Key, string(result.Get.Value))
	}
}

// A scan of a snapshot and a subscription after it see each write once.
func ExampleClient_Subscribe() {
	var version rasputin.Version
	users := rasputin.Prefix("user/")
	for entry, err := range client.Scan(ctx, users, rasputin.WithSnapshot(&version)) {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("has", entry.Key)
	}
	for batch, err := range client.Subscribe(ctx, users, rasputin.AfterVersion(version)) {
		if err != nil {
			log.Fatal(err)
		}
		for _, change := range batch.Changes {
			fmt.Println("changed", change.Key)
		}
	}
}

// The cluster stores the position of a named subscriber, so each run goes on where the last ended.
func ExampleAsSubscriber() {
	orders := rasputin.Prefix("order/")
	_, err := client.CreateSubscriber(ctx, "mailer", orders)
	if err != nil && !errors.Is(err, rasputin.ErrAlreadyExists) {
		log.Fatal(err)
	}
	for batch, err := range client.Subscribe(ctx, orders, rasputin.AsSubscriber("mailer")) {
		if err != nil {
			log.Fatal(err)
		}
		for _, change := range batch.Changes {
			fmt.Println("changed", change.Key)
		}
		if err := batch.Acknowledge(ctx); err != nil {
			log.Fatal(err)
		}
	}
}

func ExampleClient_Transact() {
	_, err := client.Transact(ctx, func(tx *rasputin.Tx) error {
		entry, err := tx.Get(ctx, "visits")
		if err != nil {
			return err
		}
		visits := 0
		if entry.Found {
			if visits, err = strconv.Atoi(string(entry.Value)); err != nil {
				return err
			}
		}
		tx.Set("visits", []byte(strconv.Itoa(visits+1)))
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
}

// A lock is a key that is set only if it is absent, and that ends with its owner's lease.
func ExampleClient_GrantLease() {
	lease, err := client.GrantLease(ctx, 10*time.Second)
	if err != nil {
		log.Fatal(err)
	}
	defer lease.Revoke(ctx)

	locked, err := client.Commit(ctx, rasputin.Commit{
		If:   []rasputin.Comparison{{Key: "lock", Condition: rasputin.IfAbsent()}},
		Then: []rasputin.Op{rasputin.SetOp("lock", nil, rasputin.WithLease(lease.ID()))},
	})
	if err != nil || !locked.Success {
		return
	}
	_, err = client.Transact(lease.Context(), func(tx *rasputin.Tx) error {
		tx.Require(rasputin.Comparison{Key: "lock", Condition: rasputin.IfVersion(locked.Version)})
		tx.Set("report", []byte("written under the lock"))
		return nil
	})
	fmt.Println(err)
}

func ExamplePipeline() {
	pipeline := client.Pipeline()
	defer pipeline.Close()

	var futures []*rasputin.Future[rasputin.Entry]
	for _, key := range []string{"a", "b", "c"} {
		futures = append(futures, pipeline.Get(ctx, key))
	}
	for _, future := range futures {
		entry, err := future.Result()
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(entry.Key, string(entry.Value))
	}
}

func ExampleLog_Read() {
	events := client.Log("events")
	records := events.Read(ctx, "orders", 0, rasputin.FromGroup("billing"), rasputin.WithFollow())
	for record, err := range records {
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println(string(record.Value))
		position := rasputin.LogPosition{Stream: "orders", Group: "billing",
			Partition: &record.Partition, NextOffset: record.Offset + 1}
		if _, err := events.SetPosition(ctx, position); err != nil {
			log.Fatal(err)
		}
	}
}

func ExampleObjects_Get() {
	reader, err := client.Objects("files").Get(ctx, "report.txt")
	if err != nil {
		log.Fatal(err)
	}
	defer reader.Close()
	if _, err := io.Copy(os.Stdout, reader); err != nil {
		log.Fatal(err)
	}
}
