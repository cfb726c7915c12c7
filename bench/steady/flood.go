// The loads at full speed: producers, a consumer of their records, or both at once.
// SPDX-License-Identifier: Apache-2.0
//
// The client must not be the limit, so all records share one value, and the consumer examines only
// the ends of what a fetch returns for a partition. franz-go verifies the checksum of each batch.
// rdflood.c has the same modes and options.
package main

import (
	"bytes"
	"context"
	"flag"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	floodRecords   = flag.Int64("records", 1000000, "of a flood, a multiple of -producers")
	floodBytes     = flag.Int("record-bytes", 1000, "of a value in a flood")
	floodProducers = flag.Int("producers", 4, "of a flood")
	floodWindow    = flag.Int("window", 10000, "unacknowledged records of a producer in a flood")
	floodFetch     = flag.Int("fetch-bytes", 8<<20, "of a response in a flood, at most")
)

func floodProducer() *kgo.Client {
	return connect(kgo.DefaultProduceTopic(*topic), kgo.ProducerLinger(0),
		kgo.MaxBufferedRecords(*floodWindow), kgo.ProducerBatchCompression(kgo.NoCompression()))
}

// Returns when all records are acknowledged.
func floodProduce(client *kgo.Client, value []byte, count int64) {
	ctx := context.Background()
	acknowledged := func(_ *kgo.Record, err error) {
		if err != nil {
			fail("produce: %v", err)
		}
	}
	for range count {
		record := &kgo.Record{Value: value}
		if *floodWindow == 1 {
			acknowledged(client.ProduceSync(ctx, record).First())
		} else {
			client.Produce(ctx, record, acknowledged)
		}
	}
	acknowledged(nil, client.Flush(ctx))
}

// Reads the topic from its start, which must yield exactly the records of the flood.
func floodConsume(value []byte) {
	client := connect(kgo.ConsumeTopics(*topic), kgo.FetchMaxBytes(int32(*floodFetch)))
	next := make([]int64, *partitions)
	var arrived int64
	for arrived < *floodRecords {
		fetches := client.PollFetches(context.Background())
		if err := fetches.Err(); err != nil {
			fail("fetch: %v", err)
		}
		fetches.EachPartition(func(part kgo.FetchTopicPartition) {
			count := int64(len(part.Records))
			if count == 0 {
				return
			}
			first, last, wanted := part.Records[0], part.Records[count-1], next[part.Partition]
			if first.Offset != wanted || last.Offset != wanted+count-1 ||
				!bytes.Equal(last.Value, value) {
				fail("partition %d has wrong records from offset %d", part.Partition, wanted)
			}
			next[part.Partition] += count
			arrived += count
		})
	}
	if arrived != *floodRecords {
		fail("%d records arrived, expected %d", arrived, *floodRecords)
	}
}

func ownCPU() time.Duration {
	var used syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
		fail("getrusage: %v", err)
	}
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

// The clock starts when each producer has the acknowledgement of one record, so that the rate
// excludes connecting and the request for a producer id.
func flood(produces, consumes bool) result {
	if *floodProducers < 1 || *floodRecords < 1 || *floodRecords%int64(*floodProducers) != 0 ||
		*floodBytes < 1 {
		fail("-producers and -record-bytes must be positive, and -records a multiple of -producers")
	}
	value := make([]byte, *floodBytes)
	rand.NewChaCha8([32]byte{}).Read(value)
	var clients []*kgo.Client
	var running sync.WaitGroup
	for produces && len(clients) < *floodProducers {
		client := floodProducer()
		clients = append(clients, client)
		running.Go(func() { floodProduce(client, value, 1) })
	}
	running.Wait()
	start, startCPU := time.Now(), ownCPU()
	for _, client := range clients {
		running.Go(func() { floodProduce(client, value, *floodRecords/int64(len(clients))-1) })
	}
	if consumes {
		floodConsume(value)
	}
	running.Wait()
	seconds := time.Since(start).Seconds()
	return result{"records_s": float64(*floodRecords-int64(len(clients))) / seconds,
		"client_busy": (ownCPU() - startCPU).Seconds() / seconds}
}
