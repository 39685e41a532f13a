// The counterpart of log/client.ts: one job of the log's benchmark.
package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

const publishesInFlight = 256

// logJob mirrors Job in log/job.ts.
type logJob struct {
	Type, Log, File, Consumer string
	Lines, Batch              int
}

func importLines(job logJob) int {
	content, err := os.ReadFile(job.File)
	must(err)
	acks := make(chan jetstream.PubAckFuture, publishesInFlight)
	await := func() {
		ack := <-acks
		select {
		case <-ack.Ok():
		case err := <-ack.Err():
			must(err)
		}
	}
	count := 0
	for line := range bytes.Lines(content) {
		if len(acks) == publishesInFlight {
			await()
		}
		ack, err := connection(0).PublishAsync(job.Log, line)
		must(err)
		acks <- ack
		count++
	}
	for len(acks) > 0 {
		await()
	}
	return count
}

func readPeriod(log jetstream.Stream, since, until time.Time) int {
	config := jetstream.OrderedConsumerConfig{DeliverPolicy: jetstream.DeliverByStartTimePolicy, OptStartTime: &since}
	consumer, err := log.OrderedConsumer(ctx, config)
	must(err)
	messages, err := consumer.Messages(jetstream.PullMaxMessages(4096), jetstream.PullExpiry(time.Second))
	must(err)
	defer messages.Stop()
	for count := 0; ; count++ {
		message, err := messages.Next()
		must(err)
		metadata, err := message.Metadata()
		must(err)
		if !metadata.Timestamp.Before(until) {
			return count
		}
	}
}

// consumeBatches acknowledges each batch once, and waits until that is stored.
func consumeBatches(consumer jetstream.Consumer, job logJob) int {
	count := 0
	for count < job.Lines {
		batch, err := consumer.Fetch(min(job.Batch, job.Lines-count), jetstream.FetchMaxWait(time.Second))
		must(err)
		var last jetstream.Msg
		for last = range batch.Messages() {
			count++
		}
		must(batch.Error())
		if last != nil {
			must(last.DoubleAck(ctx))
		}
	}
	return count
}

// runLogJob does not time the creation of a stream or a durable consumer, each of which elects a leader.
func runLogJob() {
	var job logJob
	must(json.Unmarshal([]byte(os.Args[2]), &job))
	log := stream(job.Log)
	var run func() int
	switch job.Type {
	case "import":
		// The first record waits until the other servers know the stream.
		publish(connection(0), job.Log, []byte("first"))
		must(log.Purge(ctx))
		run = func() int { return importLines(job) }
	case "read":
		timeAt := func(quarters int) time.Time {
			message, err := log.GetMsg(ctx, log.CachedInfo().State.FirstSeq+uint64(quarters*job.Lines/4))
			must(err)
			return message.Time
		}
		since, until := timeAt(1), timeAt(3)
		run = func() int { return readPeriod(log, since, until) }
	default:
		config := jetstream.ConsumerConfig{Durable: job.Consumer, AckPolicy: jetstream.AckAllPolicy, MaxAckPending: -1}
		consumer, err := log.CreateConsumer(ctx, config)
		must(err)
		setUp(consumer.Info)
		run = func() int { return consumeBatches(consumer, job) }
	}
	startedAt := time.Now()
	records := run()
	fmt.Printf("{\"records\":%d,\"seconds\":%f}\n", records, time.Since(startedAt).Seconds())
	// An idle stream would cost the servers CPU time during the later rows.
	if job.Type == "consume" {
		must(connection(0).DeleteStream(ctx, job.Log))
	}
}
