// The counterpart of load.ts, watch.ts and hold.ts for etcd, using its Go client. baselines.ts builds it.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"os"
	"sync"
	"time"
	"unsafe"

	"harness"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var must = harness.Must

var connections []*clientv3.Client

// connection returns the connection with this index, and opens it on first use.
func connection(index int) *clientv3.Client {
	for len(connections) <= index {
		config := clientv3.Config{Endpoints: harness.Target.Servers, DialTimeout: 10 * time.Second}
		if harness.Target.TLS {
			// The servers have self-signed certificates.
			config.TLS = &tls.Config{InsecureSkipVerify: true}
		}
		client, err := clientv3.New(config)
		must(err)
		connections = append(connections, client)
	}
	return connections[index]
}

// sessions has a session for each pair of connection index and caller that has used a lock.
var sessions = map[[2]int]*concurrency.Session{}

var watchCount int

// unseen counts the watchers that have yet to see the last put.
var unseen sync.WaitGroup

// openWatches opens the workload's watches for this and all later rounds.
func openWatches(ctx context.Context, round harness.Round) {
	watches := round.Workload.Watches
	for ; watchCount < watches.Count; watchCount++ {
		prefix := "bench-0"
		if watches.Idle {
			prefix = fmt.Sprintf("idle/%d/", watchCount)
		}
		client := connection(round.Workload.Clients + watchCount%watches.Connections)
		responses := client.Watch(ctx, prefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		<-responses
		go func() {
			for response := range responses {
				unseen.Add(-len(response.Events))
			}
		}()
	}
}

// nextRecord returns a record as the string that Put takes. A copy would cost etcd's client time that the others save.
func nextRecord(size int) string {
	return unsafe.String(&harness.NextRecord(size)[0], size)
}

// filled has the record sizes whose keys exist.
var filled = map[int]bool{}

// scan returns a function that reads the next of a range of keys, and starts over after the last.
func scan(ctx context.Context, size, count int) func() {
	key := func(index int) string { return fmt.Sprintf("scan-%d/%09d", size, index) }
	if !filled[size] {
		filled[size] = true
		harness.Concurrently(count, func(index int) {
			_, err := connection(0).Put(ctx, key(index), nextRecord(size))
			must(err)
		})
	}
	pageRecords := min(4096, 4<<20/size)
	next, buffered := 0, 0
	return func() {
		if buffered == 0 {
			page, err := connection(0).Get(ctx, key(next), clientv3.WithRange(key(next+pageRecords)))
			must(err)
			buffered = len(page.Kvs)
			next = (next + buffered) % count
		}
		buffered--
	}
}

// steps returns a function for each caller that performs one operation.
func steps(ctx context.Context, round harness.Round) []func() {
	workload := round.Workload
	if workload.Type == "scan" {
		return []func(){scan(ctx, workload.SizeBytes, workload.Records)}
	}
	value := harness.RandomText(workload.SizeBytes)
	_, err := connection(0).Put(ctx, "bench", value)
	must(err)
	openWatches(ctx, round)
	steps := make([]func(), workload.Clients)
	for caller := range steps {
		index := caller
		if workload.Connection == "shared" {
			index = 0
		}
		client := connection(index)
		name := fmt.Sprintf("bench-%d", caller)
		switch workload.Type {
		case "lock":
			session := sessions[[2]int{index, caller}]
			if session == nil {
				session, err = concurrency.NewSession(client, concurrency.WithTTL(10))
				must(err)
				sessions[[2]int{index, caller}] = session
			}
			if workload.Contended {
				name = "bench"
			}
			steps[caller] = func() {
				mutex := concurrency.NewMutex(session, "/locks/"+name)
				must(mutex.Lock(ctx))
				must(mutex.Unlock(ctx))
			}
		case "read":
			steps[caller] = func() { _, err := client.Get(ctx, "bench"); must(err) }
		case "append":
			steps[caller] = func() { _, err := client.Put(ctx, name, nextRecord(workload.SizeBytes)); must(err) }
		default:
			steps[caller] = func() {
				if watchCount > 0 && !workload.Watches.Idle {
					unseen.Add(watchCount)
					defer unseen.Wait()
				}
				_, err := client.Put(ctx, name, value)
				must(err)
			}
		}
	}
	return steps
}

// hold opens sessions until it has the number that a line of input names, and keeps them alive.
func hold(client *clientv3.Client) {
	held := 0
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var wanted, ttlMs, perClient int
		if _, err := fmt.Sscanf(lines.Text(), "locks %d %d %d", &wanted, &ttlMs, &perClient); err == nil {
			var session *concurrency.Session
			for index := range wanted {
				if index%perClient == 0 {
					// Separate clients do not renew in step.
					time.Sleep(time.Duration(ttlMs/4/wanted) * time.Millisecond)
					session, err = concurrency.NewSession(connection(index/perClient), concurrency.WithTTL(ttlMs/1000))
					must(err)
				}
				must(concurrency.NewMutex(session, fmt.Sprintf("held-%d-%d", perClient, index)).Lock(client.Ctx()))
			}
			fmt.Println("done")
			continue
		}
		_, err := fmt.Sscanf(lines.Text(), "sessions %d", &wanted)
		must(err)
		var all sync.WaitGroup
		semaphore := make(chan bool, 64)
		for ; held < wanted; held++ {
			all.Add(1)
			semaphore <- true
			go func() {
				defer all.Done()
				_, err := concurrency.NewSession(client, concurrency.WithTTL(60))
				must(err)
				<-semaphore
			}()
		}
		all.Wait()
		fmt.Println("done")
	}
}

func main() {
	role := harness.Role()
	client := connection(0)
	ctx := context.Background()
	switch role {
	case "watch":
		harness.Watch(func() error { _, err := client.Put(ctx, "watch", "x"); return err })
	case "hold":
		hold(client)
	case "backup":
		harness.Backup(func(file *os.File) {
			snapshot, err := client.Snapshot(ctx)
			must(err)
			_, err = io.Copy(file, snapshot)
			must(err)
		})
	default:
		harness.RunRounds(func(round harness.Round) []func() { return steps(ctx, round) })
		for _, session := range sessions {
			must(session.Close())
		}
	}
}
