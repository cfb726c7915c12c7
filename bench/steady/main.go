// A Kafka client that produces and consumes at a fixed rate or at full speed, and checks both.
// SPDX-License-Identifier: Apache-2.0
//
// The mode "load" prints the line "measuring" after its lead-in. Every mode ends with one line of
// JSON, or with an error and the exit status 1.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const patience = 2 * time.Minute

var (
	mode = flag.String("mode", "load", "load: a fixed rate with consumers at the tail; "+
		"fill: write a backlog; read: consume that backlog; flood: produce at full speed to a "+
		"new, empty topic; flood-read: consume that; flood-tail: both at once")
	brokers    = flag.String("brokers", "127.0.0.1:9092", "separated by commas")
	topic      = flag.String("topic", "steady", "created if it does not exist")
	partitions = flag.Int("partitions", 100, "of the topic")
	replicas   = flag.Int("replicas", 1, "of the topic")
	rate       = flag.Int("rate", 20000, "records a second")
	leadIn     = flag.Duration("lead-in", 2*time.Second, "load before the measurement")
	length     = flag.Duration("length", 0, "of the measurement; 0: until standard input ends")
	backlog    = flag.Int64("backlog", 1<<20, "records to fill or read")
)

type result map[string]float64

func fail(format string, values ...any) {
	fmt.Fprintf(os.Stderr, "steady: "+format+"\n", values...)
	os.Exit(1)
}

func connect(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(*brokers, ",")...),
		kgo.MetadataMinAge(100*time.Millisecond))...)
	if err != nil {
		fail("%v", err)
	}
	return client
}

// Repeats a step until it succeeds, because brokers learn of a topic one after the other.
func retry(what string, step func(context.Context) error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for err := step(ctx); err != nil; err = step(ctx) {
		if ctx.Err() != nil {
			fail("%s: %v", what, err)
		}
		time.Sleep(200 * time.Millisecond)
	}
}

func createTopic(admin *kadm.Client) {
	settings := map[string]*string{"min.insync.replicas": new(fmt.Sprint(min(*replicas, 2)))}
	retry("create the topic", func(ctx context.Context) error {
		_, err := admin.CreateTopic(ctx, int32(*partitions), int16(*replicas), settings, *topic)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return err
	})
}

// Returns the high watermark of each partition, once all replicas are in sync.
func endOffsets(admin *kadm.Client) []int64 {
	ends := make([]int64, *partitions)
	retry("list the offsets", func(ctx context.Context) error {
		topics, err := admin.ListTopics(ctx, *topic)
		if err != nil {
			return err
		}
		inSync := 0
		topics.EachPartition(func(each kadm.PartitionDetail) { inSync += len(each.ISR) })
		if wanted := *partitions * *replicas; inSync != wanted {
			return fmt.Errorf("%d replicas are in sync, expected %d", inSync, wanted)
		}
		listed, err := admin.ListEndOffsets(ctx, *topic)
		if err = errors.Join(err, listed.Error()); err != nil {
			return err
		}
		if len(listed[*topic]) != *partitions {
			return fmt.Errorf("%d partitions have an offset", len(listed[*topic]))
		}
		listed.Each(func(each kadm.ListedOffset) { ends[each.Partition] = each.Offset })
		return nil
	})
	return ends
}

// A consumer stops at the expected count, so only the offsets show a duplicate at the very end.
func expectStored(admin *kadm.Client, before []int64, count int64) {
	var stored int64
	for partition, end := range endOffsets(admin) {
		stored += end - before[partition]
	}
	if stored != count {
		fail("%d records were stored, expected %d", stored, count)
	}
}

// Sends each record when it is due, or as soon as possible afterwards. Latency counts from the due
// time, so that a stall is charged to every record that it delays.
func load(admin *kadm.Client) result {
	createTopic(admin)
	before := endOffsets(admin)
	senders := newProducers(time.Millisecond)
	start := time.Now()
	receivers := startConsumers(before, 2, start)
	var end atomic.Int64
	end.Store(math.MaxInt64)
	time.AfterFunc(*leadIn, func() {
		fmt.Println("measuring")
		if *length == 0 {
			io.Copy(io.Discard, os.Stdin)
			end.Store(int64(time.Since(start)))
		}
	})
	if *length > 0 {
		end.Store(int64(*leadIn + *length))
	}
	for {
		due := time.Duration(senders.count) * time.Second / time.Duration(*rate)
		if int64(due) >= end.Load() {
			break
		}
		time.Sleep(due - time.Since(start))
		senders.send(due)
	}
	senders.flush()
	latencies := receivers.await(senders.count)
	expectStored(admin, before, senders.count)
	if len(latencies) == 0 {
		fail("no record was due during the measurement")
	}
	slices.Sort(latencies)
	quantileMs := func(share float64) float64 {
		return latencies[int(math.Ceil(share*float64(len(latencies))))-1].Seconds() * 1e3
	}
	return result{"records": float64(len(latencies)), "p50_ms": quantileMs(0.5),
		"p99_ms": quantileMs(0.99), "p999_ms": quantileMs(0.999), "max_ms": quantileMs(1)}
}

func fill(admin *kadm.Client) result {
	createTopic(admin)
	before := endOffsets(admin)
	senders := newProducers(20 * time.Millisecond)
	for senders.count < *backlog {
		senders.send(0)
	}
	senders.flush()
	expectStored(admin, before, *backlog)
	return result{"records": float64(*backlog)}
}

func read() result {
	start := time.Now()
	startConsumers(make([]int64, *partitions), 1, start).await(*backlog)
	megabytes := float64(*backlog) * recordBytes / 1e6
	return result{"records": float64(*backlog), "mb_s": megabytes / time.Since(start).Seconds()}
}

func main() {
	flag.Parse()
	if *partitions < 1 || *replicas < 1 || *rate < 1 || *backlog < 1 {
		fail("-partitions, -replicas, -rate and -backlog must be positive")
	}
	var found result
	switch *mode {
	case "load":
		found = load(kadm.NewClient(connect()))
	case "fill":
		found = fill(kadm.NewClient(connect()))
	case "read":
		found = read()
	case "flood", "flood-read", "flood-tail":
		found = flood(*mode != "flood-read", *mode != "flood")
	default:
		fail("unknown mode %q", *mode)
	}
	if err := json.NewEncoder(os.Stdout).Encode(found); err != nil {
		fail("%v", err)
	}
}
