// The crowd is many clients, each with connections of its own. tests/bench/reconnect.py drives and
// describes it.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"log/slog"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	rasputin "rasputin.example/rasputin.git/client/go"
)

type outcome struct {
	Failed     int
	Seconds    float64
	FirstError string
}

func main() {
	if len(os.Args) < 5 {
		log.Fatal("usage: crowd COUNT SECONDS CERTS_DIR ENDPOINTS...")
	}
	count, err := strconv.Atoi(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	timeout, err := time.ParseDuration(os.Args[2] + "s")
	if err != nil {
		log.Fatal(err)
	}
	// Real clients have processors of their own, so these should take little from the nodes.
	debug.SetGCPercent(200)
	slog.SetLogLoggerLevel(slog.LevelError)
	lists := os.Args[4:]
	clients := make([]*rasputin.Client, count)
	for i := range clients {
		config := rasputin.Config{Endpoints: strings.Split(lists[i%len(lists)], ","),
			CertsDir: os.Args[3], Timeout: timeout, AttemptTimeout: timeout * 3 / 10}
		if clients[i], err = rasputin.New(config); err != nil {
			log.Fatal(err)
		}
	}
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		each, err := strconv.Atoi(lines.Text())
		if err != nil {
			log.Fatal(err)
		}
		result := setAll(slices.Repeat(clients, each))
		fmt.Println(result.Failed, result.Seconds, result.FirstError)
	}
}

func setAll(clients []*rasputin.Client) outcome {
	var result outcome
	var mutex sync.Mutex
	var group sync.WaitGroup
	began := time.Now()
	for i, client := range clients {
		group.Go(func() {
			_, err := client.Set(context.Background(), fmt.Sprint("crowd/", i), []byte("here"))
			mutex.Lock()
			defer mutex.Unlock()
			if err == nil {
				return
			}
			if result.Failed++; result.Failed == 1 {
				result.FirstError = err.Error()
			}
		})
	}
	group.Wait()
	result.Seconds = time.Since(began).Seconds()
	return result
}
