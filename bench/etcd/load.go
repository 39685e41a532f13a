// The etcd counterpart of load.ts, watch.ts and hold.ts, using etcd's Go client. etcd.ts builds it.
package main

import (
	"bufio"
	"context"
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

type order struct {
	Work struct {
		Type    string
		Clients int
		Size    int
		Shared  bool
	}
	Seconds       float64
	WarmUpSeconds float64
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
	of := func(t syscall.Timeval) float64 { return float64(t.Sec) + float64(t.Usec)/1e6 }
	return of(usage.Utime) + of(usage.Stime)
}

// sessions has one session for each caller that has ever taken a lock.
var sessions []*concurrency.Session

// steps returns the function that runs one operation of a workload for a caller.
func steps(ctx context.Context, client *clientv3.Client, told order) []func() {
	work := told.Work
	value := strings.Repeat("x", work.Size)
	_, err := client.Put(ctx, "bench", value)
	must(err)
	steps := make([]func(), work.Clients)
	for caller := range steps {
		name := fmt.Sprintf("bench-%d", caller)
		switch work.Type {
		case "lock":
			if caller == len(sessions) {
				session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
				must(err)
				sessions = append(sessions, session)
			}
			session := sessions[caller]
			if work.Shared {
				name = "bench"
			}
			steps[caller] = func() {
				mutex := concurrency.NewMutex(session, "/locks/"+name)
				must(mutex.Lock(ctx))
				must(mutex.Unlock(ctx))
			}
		case "append":
			steps[caller] = func() { _, err := client.Put(ctx, name, value); must(err) }
		default:
			steps[caller] = func() { _, err := client.Get(ctx, "bench"); must(err) }
		}
	}
	return steps
}

const (
	warming = iota
	measuring
	over
)

func measure(steps []func(), told order) {
	var state int32 = warming
	latencies := make([][]float64, len(steps))
	var all sync.WaitGroup
	for caller, step := range steps {
		all.Add(1)
		go func(caller int, step func()) {
			defer all.Done()
			for atomic.LoadInt32(&state) != over {
				started := time.Now()
				step()
				if atomic.LoadInt32(&state) == measuring {
					latencies[caller] = append(latencies[caller], float64(time.Since(started))/1e6)
				}
			}
		}(caller, step)
	}
	time.Sleep(time.Duration(told.WarmUpSeconds * float64(time.Second)))
	cpuBefore, began := cpuSeconds(), time.Now()
	atomic.StoreInt32(&state, measuring)
	fmt.Println("begin")
	time.Sleep(time.Duration(told.Seconds * float64(time.Second)))
	atomic.StoreInt32(&state, over)
	fmt.Println("end")
	passed, cpu := time.Since(began).Seconds(), cpuSeconds()-cpuBefore
	all.Wait()
	var sorted []float64
	for _, each := range latencies {
		sorted = append(sorted, each...)
	}
	sort.Float64s(sorted)
	quantile := func(part float64) float64 {
		if len(sorted) == 0 {
			return 0
		}
		return sorted[int(float64(len(sorted)-1)*part)]
	}
	out, err := json.Marshal(map[string]float64{
		"operations": float64(len(sorted)), "perSecond": float64(len(sorted)) / passed,
		"p50Ms": quantile(0.5), "p99Ms": quantile(0.99), "cpuSeconds": cpu,
	})
	must(err)
	fmt.Println(string(out))
}

// watch begins a write every 10 ms without waiting for earlier ones, and prints each write that is acknowledged.
func watch(ctx context.Context, client *clientv3.Client) {
	milliseconds := func(at time.Time) float64 { return float64(at.UnixNano()) / 1e6 }
	for range time.Tick(10 * time.Millisecond) {
		go func(begun time.Time) {
			if _, err := client.Put(ctx, "watch", "x"); err == nil {
				fmt.Printf("%.2f %.2f\n", milliseconds(begun), milliseconds(time.Now()))
			}
		}(time.Now())
	}
}

// hold opens sessions up to the total that each input line requests, and keeps them alive.
func hold(client *clientv3.Client) {
	held := 0
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var wanted int
		_, err := fmt.Sscanf(lines.Text(), "sessions %d", &wanted)
		must(err)
		var all sync.WaitGroup
		places := make(chan bool, 64)
		for ; held < wanted; held++ {
			all.Add(1)
			places <- true
			go func() {
				defer all.Done()
				_, err := concurrency.NewSession(client, concurrency.WithTTL(60))
				must(err)
				<-places
			}()
		}
		all.Wait()
		fmt.Println("done")
	}
}

func main() {
	var target struct{ Servers []string }
	must(json.Unmarshal([]byte(os.Args[len(os.Args)-1]), &target))
	client, err := clientv3.New(clientv3.Config{Endpoints: target.Servers, DialTimeout: 10 * time.Second})
	must(err)
	ctx := context.Background()
	switch os.Args[1] {
	case "watch":
		watch(ctx, client)
	case "hold":
		hold(client)
	default:
		orders := json.NewDecoder(os.Stdin)
		for orders.More() {
			var told order
			must(orders.Decode(&told))
			measure(steps(ctx, client, told), told)
		}
		for _, session := range sessions {
			must(session.Close())
		}
	}
}
