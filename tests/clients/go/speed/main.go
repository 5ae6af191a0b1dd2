// This program puts and gets objects. tests/bench/libraries.py drives and describes it.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"strings"
	"syscall"
	"time"

	rasputin "rasputin.example/rasputin.git/client/go"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func processorSeconds() float64 {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: speed ENDPOINTS")
	}
	client, err := rasputin.New(rasputin.Config{Endpoints: strings.Split(os.Args[1], ",")})
	check(err)
	objects, ctx := client.Objects("objects"), context.Background()
	for {
		var load string
		var size, count int
		if _, err := fmt.Scan(&load, &size, &count); err != nil {
			return
		}
		name, data := fmt.Sprint(size), make([]byte, size)
		_, err = rand.Read(data)
		check(err)
		spent, began := processorSeconds(), time.Now()
		for range count {
			if load == "put" {
				_, err = objects.PutBytes(ctx, name, data)
			} else {
				data, _, err = objects.GetBytes(ctx, name)
			}
			check(err)
			if len(data) != size {
				log.Fatalf("the object has %d bytes", len(data))
			}
		}
		fmt.Println(processorSeconds()-spent, time.Since(began).Seconds())
	}
}
