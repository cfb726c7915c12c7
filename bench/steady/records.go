// The producers and consumers of the steady load, and the records that they exchange.
// SPDX-License-Identifier: Apache-2.0
//
// A record begins with three little-endian integers of 64 bits: its producer, its number among that
// producer's records for the partition, and its due time in nanoseconds. The rest is fixed noise.
package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	recordBytes   = 1024
	headBytes     = 24
	producerCount = 4
)

var noise = func() []byte {
	value := make([]byte, recordBytes)
	rand.NewChaCha8([32]byte{}).Read(value)
	return value
}()

// The number of the next record, by partition and producer.
type sequences [][producerCount]uint64

func (next sequences) encode(partition int32, producer uint64, due time.Duration) []byte {
	value := slices.Clone(noise)
	binary.LittleEndian.PutUint64(value, producer)
	binary.LittleEndian.PutUint64(value[8:], next[partition][producer])
	binary.LittleEndian.PutUint64(value[16:], uint64(due))
	next[partition][producer]++
	return value
}

// Returns the due time, or an error if the record is damaged, repeated, or follows a gap.
func (next sequences) decode(partition int32, value []byte) (time.Duration, error) {
	if len(value) != recordBytes || !bytes.Equal(value[headBytes:], noise[headBytes:]) ||
		binary.LittleEndian.Uint64(value) >= producerCount {
		return 0, fmt.Errorf("the record is damaged")
	}
	producer, number := binary.LittleEndian.Uint64(value), binary.LittleEndian.Uint64(value[8:])
	if wanted := next[partition][producer]; number != wanted {
		return 0, fmt.Errorf("record %d of producer %d, expected %d", number, producer, wanted)
	}
	next[partition][producer]++
	return time.Duration(binary.LittleEndian.Uint64(value[16:])), nil
}

type producers struct {
	clients [producerCount]*kgo.Client
	next    sequences
	count   int64
}

// The producers are idempotent and use acks=all, which are the client's defaults.
func newProducers(linger time.Duration) *producers {
	all := &producers{next: make(sequences, *partitions)}
	for index := range all.clients {
		all.clients[index] = connect(kgo.DefaultProduceTopic(*topic), kgo.ProducerLinger(linger),
			kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.RecordDeliveryTimeout(patience),
			kgo.ProducerBatchCompression(kgo.NoCompression()))
	}
	return all
}

// Sends a record from the next producer to a random partition, as random keys would.
func (all *producers) send(due time.Duration) {
	producer, partition := uint64(all.count%producerCount), rand.Int32N(int32(*partitions))
	record := &kgo.Record{Partition: partition, Value: all.next.encode(partition, producer, due)}
	all.clients[producer].Produce(context.Background(), record, func(_ *kgo.Record, err error) {
		if err != nil {
			fail("produce: %v", err)
		}
	})
	all.count++
}

func (all *producers) flush() {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	for _, client := range all.clients {
		if err := client.Flush(ctx); err != nil {
			fail("produce: %v", err)
		}
	}
}

type consumers struct {
	count     atomic.Int64
	running   sync.WaitGroup
	stop      context.CancelFunc
	latencies [][]time.Duration // by consumer, of the records that were due after the lead-in
}

// Starts consumers that divide the partitions among them. Due times count from `start`.
func startConsumers(offsets []int64, count int, start time.Time) *consumers {
	count = min(count, len(offsets))
	ctx, stop := context.WithCancel(context.Background())
	all := &consumers{stop: stop, latencies: make([][]time.Duration, count)}
	for index := range count {
		own := map[int32]kgo.Offset{}
		for partition := index; partition < len(offsets); partition += count {
			own[int32(partition)] = kgo.NewOffset().At(offsets[partition])
		}
		client := connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{*topic: own}))
		all.running.Go(func() { all.latencies[index] = all.consume(ctx, client, start) })
	}
	return all
}

func (all *consumers) consume(ctx context.Context, client *kgo.Client,
	start time.Time) (latencies []time.Duration) {
	defer client.Close()
	next := make(sequences, *partitions)
	for {
		fetches := client.PollFetches(ctx)
		now := time.Since(start)
		if ctx.Err() != nil {
			return latencies
		}
		if err := fetches.Err(); err != nil {
			fail("fetch: %v", err)
		}
		fetches.EachRecord(func(record *kgo.Record) {
			due, err := next.decode(record.Partition, record.Value)
			if err != nil {
				fail("partition %d, offset %d: %v", record.Partition, record.Offset, err)
			}
			if due >= *leadIn {
				latencies = append(latencies, now-due)
			}
		})
		all.count.Add(int64(fetches.NumRecords()))
	}
}

// Waits for exactly `count` records, stops the consumers, and returns their latencies.
func (all *consumers) await(count int64) []time.Duration {
	seen, seenAt := all.count.Load(), time.Now()
	for seen < count && time.Since(seenAt) < patience {
		time.Sleep(5 * time.Millisecond)
		if now := all.count.Load(); now > seen {
			seen, seenAt = now, time.Now()
		}
	}
	all.stop()
	all.running.Wait()
	if arrived := all.count.Load(); arrived != count {
		fail("%d records arrived, expected %d", arrived, count)
	}
	return slices.Concat(all.latencies...)
}
