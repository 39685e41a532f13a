// Package harness is what the Go load generators share. It speaks the protocol of workloads.ts.
package harness

import (
	"encoding/json"
	"fmt"
	"os"
	"sort"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// Round mirrors RoundRequest in workloads.ts.
type Round struct {
	Workload struct {
		Type       string
		Clients    int
		SizeBytes  int
		Records    int
		JobMs      int
		PauseMs    int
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

// Target mirrors Target in workloads.ts.
var Target struct {
	Servers []string
	TLS     bool
}

// Must ends the process after an error.
func Must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func cpuSeconds() float64 {
	var usage syscall.Rusage
	Must(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	seconds := func(t syscall.Timeval) float64 { return float64(t.Sec) + float64(t.Usec)/1e6 }
	return seconds(usage.Utime) + seconds(usage.Stime)
}

// Role reads the arguments, and returns the first.
func Role() string {
	Must(json.Unmarshal([]byte(os.Args[len(os.Args)-1]), &Target))
	return os.Args[1]
}

// Concurrently calls task for each index below count, from 16 goroutines.
func Concurrently(count int, task func(index int)) {
	var next atomic.Int64
	var all sync.WaitGroup
	for range 16 {
		all.Go(func() {
			for index := int(next.Add(1)) - 1; index < count; index = int(next.Add(1)) - 1 {
				task(index)
			}
		})
	}
	all.Wait()
}

const (
	warming = iota
	measuring
	finished
)

func measure(steps []func(), round Round) {
	var state int32 = warming
	latencies := make([][]float64, len(steps))
	var all sync.WaitGroup
	var allOperations atomic.Int64
	allOperations.Store(int64(len(steps)))
	// Opening connections is no part of a round, not even of a cold one.
	for _, step := range steps {
		all.Go(step)
	}
	all.Wait()
	for caller, step := range steps {
		all.Add(1)
		go func(caller int, step func()) {
			defer all.Done()
			for atomic.LoadInt32(&state) != finished {
				time.Sleep(time.Duration(round.Workload.PauseMs) * time.Millisecond)
				started := time.Now()
				step()
				allOperations.Add(1)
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
	mean := 0.0
	for _, each := range sorted {
		mean += each / float64(len(sorted))
	}
	quantile := func(fraction float64) float64 {
		if len(sorted) == 0 {
			return 0
		}
		return sorted[int(float64(len(sorted)-1)*fraction)]
	}
	out, err := json.Marshal(map[string]float64{
		"operations": float64(len(sorted)), "perSecond": float64(len(sorted)) / elapsed,
		"meanMs": mean, "p50Ms": quantile(0.5), "p99Ms": quantile(0.99), "cpuSeconds": cpu,
		"allOperations": float64(allOperations.Load()),
	})
	Must(err)
	fmt.Println(string(out))
}

// RunRounds measures a round for each request on stdin. steps returns a function for each caller that performs one
// operation.
func RunRounds(steps func(Round) []func()) {
	requests := json.NewDecoder(os.Stdin)
	for requests.More() {
		var round Round
		Must(requests.Decode(&round))
		measure(steps(round), round)
	}
}

// Watch starts a write every 10 ms without waiting for earlier ones, and prints each write that is acknowledged.
func Watch(write func() error) {
	milliseconds := func(at time.Time) float64 { return float64(at.UnixNano()) / 1e6 }
	for range time.Tick(10 * time.Millisecond) {
		go func(startedAt time.Time) {
			if write() == nil {
				fmt.Printf("%.2f %.2f\n", milliseconds(startedAt), milliseconds(time.Now()))
			}
		}(time.Now())
	}
}

// Backup lets write fill the file that the second argument names, and syncs it.
func Backup(write func(*os.File)) {
	file, err := os.Create(os.Args[2])
	Must(err)
	write(file)
	Must(file.Sync())
}
