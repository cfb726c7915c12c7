// JetStream clients for soak_streams.py, written with nats.go. They print their history.
// SPDX-License-Identifier: Apache-2.0
//
// The arguments are the URLs of the nodes. Each line of the output is one operation with a definite
// result, as JSON. The commands on the standard input are "end", after which the clients complete
// their work and stop, and "audit", which reads every stream.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	timeout  = 5 * time.Second
	pause    = 20 * time.Millisecond
	keyCount = 3
)

// Sent and Done are values of one counter, so they order the operations of all clients.
type event struct {
	Op       string  `json:"op"`
	Stream   string  `json:"stream,omitempty"`
	Key      string  `json:"key,omitempty"`
	Value    string  `json:"value,omitempty"`
	Seq      uint64  `json:"seq"`
	Expected *uint64 `json:"expected,omitempty"`
	Time     float64 `json:"time,omitempty"` // when a probe was sent, in seconds
	Sent     uint64  `json:"sent"`
	Done     uint64  `json:"done"`
}

var (
	clock    atomic.Uint64
	lastSeq  atomic.Uint64 // a sequence of LOG that was acknowledged recently
	isEnding atomic.Bool
	output   sync.Mutex
	subjects = map[string]string{"LOG": "log", "QUEUE": "queue", "PROBE": "probe"}
)

func report(e event) {
	e.Done = clock.Add(1)
	output.Lock()
	defer output.Unlock()
	_ = json.NewEncoder(os.Stdout).Encode(e)
}

func within(limit time.Duration, action func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	return action(ctx)
}

// Repeats the action until it succeeds.
func insist(action func(context.Context) error) {
	for err := within(timeout, action); err != nil; err = within(timeout, action) {
		log.Print(err)
		time.Sleep(10 * pause)
	}
}

func connect(urls ...string) jetstream.JetStream {
	options := []nats.Option{nats.MaxReconnects(-1), nats.ReconnectWait(5 * pause),
		nats.PingInterval(time.Second), nats.ReconnectBufSize(-1)}
	if len(urls) == 1 {
		options = append(options, nats.IgnoreDiscoveredServers())
	}
	connection, err := nats.Connect(strings.Join(urls, ","), options...)
	if err != nil {
		log.Fatal(err)
	}
	js, _ := jetstream.New(connection)
	return js
}

func create(js jetstream.JetStream) {
	for name, subject := range subjects {
		config := jetstream.StreamConfig{Name: name, Subjects: []string{subject}, Replicas: 3,
			Duplicates: 24 * time.Hour}
		if name == "QUEUE" {
			config.Retention = jetstream.WorkQueuePolicy
		}
		insist(func(ctx context.Context) error {
			stream, err := js.CreateStream(ctx, config)
			if err == nil && name != "PROBE" {
				_, err = stream.CreateConsumer(ctx,
					jetstream.ConsumerConfig{Durable: "C", AckWait: 2 * time.Second})
			}
			return err
		})
	}
	insist(func(ctx context.Context) error {
		_, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: "B", Replicas: 3})
		return err
	})
}

// Repeats each message with the same id until it is acknowledged.
func publish(js jetstream.JetStream, stream string, client int) {
	for n := 0; !isEnding.Load(); n++ {
		id := fmt.Sprint(client, "-", n)
		e := event{Op: "publish", Stream: stream, Value: id, Sent: clock.Add(1)}
		insist(func(ctx context.Context) error {
			ack, err := js.Publish(ctx, subjects[stream], []byte(id), jetstream.WithMsgID(id))
			if err == nil {
				e.Seq = ack.Sequence
			}
			return err
		})
		report(e)
		if stream == "LOG" {
			lastSeq.Store(e.Seq)
		}
		time.Sleep(rand.N(pause))
	}
}

// Publishes through one node with a short timeout, to show when writes are possible.
func probe(js jetstream.JetStream) {
	for ; !isEnding.Load(); time.Sleep(pause) {
		e := event{Op: "probe", Time: float64(time.Now().UnixMicro()) / 1e6}
		if within(250*time.Millisecond, func(ctx context.Context) error {
			_, err := js.Publish(ctx, "probe", nil, jetstream.WithRetryAttempts(0))
			return err
		}) == nil {
			report(e)
		}
	}
}

// Pulls and acknowledges until the consumer has nothing left at the end.
func work(js jetstream.JetStream, stream string) {
	var consumer jetstream.Consumer
	insist(func(ctx context.Context) (err error) {
		consumer, err = js.Consumer(ctx, stream, "C")
		return err
	})
	for isDrained := false; !isDrained; time.Sleep(pause) {
		sent := clock.Add(1)
		if batch, err := consumer.Fetch(20, jetstream.FetchMaxWait(time.Second)); err == nil {
			for message := range batch.Messages() {
				acknowledge(message, event{Op: "deliver", Stream: stream, Sent: sent})
			}
		}
		if isEnding.Load() {
			_ = within(timeout, func(ctx context.Context) error {
				info, err := consumer.Info(ctx)
				isDrained = err == nil && info.NumPending == 0 && info.NumAckPending == 0
				return err
			})
		}
	}
}

func acknowledge(message jetstream.Msg, e event) {
	metadata, err := message.Metadata()
	if err != nil {
		log.Fatal(err)
	}
	e.Seq, e.Value = metadata.Sequence.Stream, string(message.Data())
	report(e)
	e.Op, e.Sent = "ack", clock.Add(1)
	if within(time.Second, message.DoubleAck) == nil {
		report(e)
	}
}

// Deletes, purges and reads messages of LOG. A removal is announced before it is sent.
func remove(js jetstream.JetStream) {
	var stream jetstream.Stream
	insist(func(ctx context.Context) (err error) {
		stream, err = js.Stream(ctx, "LOG")
		return err
	})
	for ; !isEnding.Load(); time.Sleep(2 * pause) {
		last := lastSeq.Load()
		if last < 100 {
			continue
		}
		e := event{Op: "delete", Stream: "LOG", Seq: last - rand.N[uint64](50), Sent: clock.Add(1)}
		action := func(ctx context.Context) error { return stream.DeleteMsg(ctx, e.Seq) }
		if choice := rand.N(200); choice == 0 {
			e.Op, e.Seq = "purge", last/8+2
			action = func(ctx context.Context) error {
				return stream.Purge(ctx, jetstream.WithPurgeSequence(e.Seq))
			}
		} else if choice < 130 {
			get(stream, e)
			continue
		}
		report(event{Op: "may_" + e.Op, Stream: "LOG", Seq: e.Seq})
		if within(timeout, action) == nil {
			report(e)
		}
	}
}

func get(stream jetstream.Stream, e event) {
	_ = within(timeout, func(ctx context.Context) error {
		message, err := stream.GetMsg(ctx, e.Seq)
		if e.Op = "get"; err == nil {
			e.Value = string(message.Data)
		}
		if err == nil || errors.Is(err, jetstream.ErrMsgNotFound) {
			report(e)
		}
		return err
	})
}

// Reads a key. A delete marker is a revision too, which KeyValue.Get would conceal.
func getKey(ctx context.Context, stream jetstream.Stream, key string) (uint64, error) {
	e := event{Op: "get_key", Stream: "KV_B", Key: key, Sent: clock.Add(1)}
	message, err := stream.GetLastMsgForSubject(ctx, "$KV.B."+key)
	if err == nil {
		e.Seq, e.Value = message.Sequence, string(message.Data)
	} else if !errors.Is(err, jetstream.ErrMsgNotFound) {
		return 0, err
	}
	report(e)
	return e.Seq, nil
}

// Reads a key, and then puts, updates or deletes it. A write is never repeated.
func change(js jetstream.JetStream, client int) {
	var bucket jetstream.KeyValue
	var stream jetstream.Stream
	insist(func(ctx context.Context) (err error) {
		if bucket, err = js.KeyValue(ctx, "B"); err == nil {
			stream, err = js.Stream(ctx, "KV_B")
		}
		return err
	})
	for n := 0; !isEnding.Load(); n++ {
		_ = within(timeout, func(ctx context.Context) error {
			e := event{Op: "publish", Stream: "KV_B", Key: fmt.Sprint(rand.N(keyCount)),
				Value: fmt.Sprint(client, "-", n)}
			revision, err := getKey(ctx, stream, e.Key)
			e.Sent = clock.Add(1)
			switch choice := rand.N(8); {
			case err != nil:
			case choice == 0:
				return bucket.Delete(ctx, e.Key)
			case choice < 3:
				e.Seq, err = bucket.Put(ctx, e.Key, []byte(e.Value))
			default:
				e.Expected = &revision
				e.Seq, err = bucket.Update(ctx, e.Key, []byte(e.Value), revision)
			}
			if err == nil {
				report(e)
			}
			return err
		})
		time.Sleep(rand.N(pause))
	}
}

// Reads every message from the streams' leaders. "scanned" covers the sequences that were skipped.
func audit(js jetstream.JetStream) {
	for _, name := range []string{"LOG", "QUEUE", "KV_B"} {
		var stream jetstream.Stream
		insist(func(ctx context.Context) (err error) {
			stream, err = js.Stream(ctx, name)
			return err
		})
		e := event{Op: "scan", Stream: name, Sent: clock.Add(1)}
		for e.Op == "scan" {
			insist(func(ctx context.Context) error {
				message, err := stream.GetMsg(ctx, e.Seq+1, jetstream.WithGetMsgSubject(">"))
				if errors.Is(err, jetstream.ErrMsgNotFound) {
					e.Op, e.Value, err = "scanned", "", nil
				} else if err == nil {
					e.Seq, e.Value = message.Sequence, string(message.Data)
				}
				return err
			})
			report(e)
		}
		for key := 0; name == "KV_B" && key < keyCount; key++ {
			insist(func(ctx context.Context) error {
				_, err := getKey(ctx, stream, fmt.Sprint(key))
				return err
			})
		}
	}
}

func main() {
	urls := os.Args[1:]
	js := connect(urls...)
	create(js)
	var clients sync.WaitGroup
	for client, url := range urls {
		clients.Go(func() { probe(connect(url)) })
		clients.Go(func() { publish(connect(urls...), "LOG", client) })
		clients.Go(func() { publish(connect(urls...), "QUEUE", client) })
		clients.Go(func() { work(connect(urls...), "LOG") })
		clients.Go(func() { work(connect(urls...), "QUEUE") })
		clients.Go(func() { change(connect(urls...), client) })
	}
	clients.Go(func() { remove(connect(urls...)) })
	for commands := bufio.NewScanner(os.Stdin); commands.Scan(); {
		isEnding.Store(true)
		clients.Wait()
		if commands.Text() == "end" {
			work(js, "LOG") // a publisher may have finished after the workers
			work(js, "QUEUE")
		} else {
			audit(js)
		}
		report(event{Op: commands.Text()})
	}
}
