// The counterpart of load.ts, watch.ts and hold.ts for etcd, using its Go client. etcd.ts builds it.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"os"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// roundRequest mirrors RoundRequest in workloads.ts.
type roundRequest struct {
	Workload struct {
		Type       string
		Clients    int
		SizeBytes  int
		Contended  bool
		Connection string
		Watches    struct {
			Count       int
			Connections int
			Idle        bool
		}
	}
	Seconds       float64
	WarmUpSeconds float64
}

var target struct {
	Servers []string
	TLS     bool
}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	seconds := func(t syscall.Timeval) float64 { return float64(t.Sec) + float64(t.Usec)/1e6 }
	return seconds(usage.Utime) + seconds(usage.Stime)
}

var connections []*clientv3.Client

// connection returns the connection with this index, and opens it on first use.
func connection(index int) *clientv3.Client {
	for len(connections) <= index {
		config := clientv3.Config{Endpoints: target.Servers, DialTimeout: 10 * time.Second}
		if target.TLS {
			// The servers run on loopback with self-signed certificates.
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
func openWatches(ctx context.Context, round roundRequest) {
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

// steps returns a function for each caller that performs one operation.
func steps(ctx context.Context, round roundRequest) []func() {
	workload := round.Workload
	value := strings.Repeat("x", workload.SizeBytes)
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

const (
	warming = iota
	measuring
	finished
)

func measure(steps []func(), round roundRequest) {
	var state int32 = warming
	latencies := make([][]float64, len(steps))
	var all sync.WaitGroup
	for caller, step := range steps {
		all.Add(1)
		go func(caller int, step func()) {
			defer all.Done()
			for atomic.LoadInt32(&state) != finished {
				started := time.Now()
				step()
				if atomic.LoadInt32(&state) == measuring {
					latencies[caller] = append(latencies[caller], float64(time.Since(started))/1e6)
				}
			}
		}(caller, step)
	}
	time.Sleep(time.Duration(round.WarmUpSeconds * float64(time.Second)))
	cpuBefore, startedAt := cpuSeconds(), time.Now()
	atomic.StoreInt32(&state, measuring)
	fmt.Println("begin")
	time.Sleep(time.Duration(round.Seconds * float64(time.Second)))
	atomic.StoreInt32(&state, finished)
	fmt.Println("end")
	elapsed, cpu := time.Since(startedAt).Seconds(), cpuSeconds()-cpuBefore
	all.Wait()
	var sorted []float64
	for _, each := range latencies {
		sorted = append(sorted, each...)
	}
	sort.Float64s(sorted)
	quantile := func(fraction float64) float64 {
		if len(sorted) == 0 {
			return 0
		}
		return sorted[int(float64(len(sorted)-1)*fraction)]
	}
	out, err := json.Marshal(map[string]float64{
		"operations": float64(len(sorted)), "perSecond": float64(len(sorted)) / elapsed,
		"p50Ms": quantile(0.5), "p99Ms": quantile(0.99), "cpuSeconds": cpu,
	})
	must(err)
	fmt.Println(string(out))
}

// watch starts a write every 10 ms without waiting for earlier ones, and prints each write that is acknowledged.
func watch(ctx context.Context, client *clientv3.Client) {
	milliseconds := func(at time.Time) float64 { return float64(at.UnixNano()) / 1e6 }
	for range time.Tick(10 * time.Millisecond) {
		go func(startedAt time.Time) {
			if _, err := client.Put(ctx, "watch", "x"); err == nil {
				fmt.Printf("%.2f %.2f\n", milliseconds(startedAt), milliseconds(time.Now()))
			}
		}(time.Now())
	}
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
	must(json.Unmarshal([]byte(os.Args[len(os.Args)-1]), &target))
	client := connection(0)
	ctx := context.Background()
	switch os.Args[1] {
	case "watch":
		watch(ctx, client)
	case "hold":
		hold(client)
	default:
		requests := json.NewDecoder(os.Stdin)
		for requests.More() {
			var round roundRequest
			must(requests.Decode(&round))
			measure(steps(ctx, round), round)
		}
		for _, session := range sessions {
			must(session.Close())
		}
	}
}
