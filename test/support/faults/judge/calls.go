package main

import (
	"context"
	"crypto/rand"
	"sort"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	watchedPrefix = "/judge/watched/"
	smallKey      = watchedPrefix + "small"
	largeKey      = watchedPrefix + "large"
	smallBytes    = 16
	// Several packets of an ordinary network.
	largeBytes = 6000
	// The pause between the writes of the quiet load, which exceeds a request timeout.
	quietInterval = 10 * time.Second
	burstKey      = watchedPrefix + "burst"
	burstInterval = 2 * time.Second
	// Many frames of HTTP/2, so that other calls begin and end while the value is being sent.
	hugeBytes = 300_000
)

// A write is an acknowledged put of a watched key.
type write struct {
	revision     int64
	acknowledged time.Time
}

type callRecord struct {
	// When each call began, in seconds since the judge was ready.
	Began  []float64 `json:"began"`
	Failed []float64 `json:"failed"`
	// When each successful call ended.
	successes []time.Time
}

type errorRecord struct {
	Count        int     `json:"count"`
	FirstSeconds float64 `json:"firstSeconds"`
	LastSeconds  float64 `json:"lastSeconds"`
}

type call func(context.Context, *clientv3.Client) error

type activity struct {
	kind     string
	interval time.Duration
	call     call
	client   *clientv3.Client
}

// startWrites returns the activities that write. The quiet load grants its only expiring lease at once.
func (j *judge) startWrites() []activity {
	if !*isQuiet {
		return []activity{
			{"put", time.Second / 5, j.put(smallKey, smallBytes), j.connect()},
			{"largePut", time.Second / 2, j.put(largeKey, largeBytes), j.connect()},
			{"grant", time.Second, j.grantExpiring, j.connect()},
		}
	}
	client := j.connect()
	for j.grantExpiring(j.running, client) != nil {
		time.Sleep(retryDelay)
	}
	// With so few puts, the figures would otherwise depend on which member each of them meets.
	putAnywhere := func(ctx context.Context, client *clientv3.Client) (err error) {
		results := make(chan error, len(j.endpoints))
		for range j.endpoints {
			j.calls.Go(func() { results <- j.put(smallKey, smallBytes)(ctx, client) })
		}
		for range j.endpoints {
			if err = <-results; err == nil {
				break
			}
		}
		return err
	}
	return []activity{{"put", quietInterval, putAnywhere, client}}
}

// bursts returns activities that share one client and one schedule, so that each connection carries several at once.
func (j *judge) bursts() (activities []activity) {
	client := j.connect()
	for range j.endpoints {
		activities = append(activities, activity{"hugePut", burstInterval, j.put(burstKey, hugeBytes), client})
		for range 10 {
			activities = append(activities, activity{"burstPut", burstInterval, j.put(burstKey, smallBytes), client})
		}
	}
	return activities
}

func (j *judge) startCalls() {
	activities := append(j.startWrites(),
		activity{"read", time.Second / 2, j.read, j.connect()},
		activity{"serializableRead", time.Second, j.readSerializable, j.connect()},
		activity{"newWatch", time.Second, openWatch, j.connect()},
	)
	if *hasBursts {
		activities = append(activities, j.bursts()...)
	}
	j.locked(func() { j.start = time.Now() })
	for _, each := range activities {
		if j.kinds[each.kind] == nil {
			j.kinds[each.kind] = &callRecord{Failed: []float64{}}
		}
		record := j.kinds[each.kind]
		j.every(each.interval, func() {
			j.measure(each.kind, record, each.call, each.client)
		})
	}
	j.every(200*time.Millisecond, j.measureWatches)
}

// every starts an action on a fixed schedule, so that a call that hangs does not hold up the next one.
func (j *judge) every(interval time.Duration, action func()) {
	j.calls.Go(func() {
		for ticks := time.Tick(interval); j.running.Err() == nil; <-ticks {
			j.calls.Go(action)
		}
	})
}

func (j *judge) measure(kind string, record *callRecord, run call, client *clientv3.Client) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	err := run(ctx, client)
	j.locked(func() {
		at := seconds(began.Sub(j.start))
		record.Began = append(record.Began, at)
		if err == nil {
			record.successes = append(record.successes, time.Now())
			return
		}
		record.Failed = append(record.Failed, at)
		j.noteError(kind+": "+err.Error(), began)
	})
}

// The caller holds the mutex.
func (j *judge) noteError(text string, when time.Time) {
	at := seconds(when.Sub(j.start))
	record := j.errors[text]
	if record == nil {
		record = &errorRecord{FirstSeconds: at}
		j.errors[text] = record
	}
	record.Count++
	record.FirstSeconds = min(record.FirstSeconds, at)
	record.LastSeconds = max(record.LastSeconds, at)
}

func (j *judge) put(key string, bytes int) call {
	return func(ctx context.Context, client *clientv3.Client) error {
		value := make([]byte, bytes)
		rand.Read(value)
		response, err := client.Put(ctx, key, string(value))
		if err != nil {
			return err
		}
		j.locked(func() {
			revision := response.Header.Revision
			at := j.firstWriteAfter(revision)
			j.writes = append(j.writes, write{})
			copy(j.writes[at+1:], j.writes[at:])
			j.writes[at] = write{revision, time.Now()}
		})
		return nil
	}
}

// The caller holds the mutex.
func (j *judge) firstWriteAfter(revision int64) int {
	return sort.Search(len(j.writes), func(at int) bool { return j.writes[at].revision > revision })
}

// lag returns for how long, at a moment, a later write than a revision had been acknowledged. The caller holds the mutex.
func (j *judge) lag(revision int64, moment time.Time) time.Duration {
	at := j.firstWriteAfter(revision)
	if at == len(j.writes) {
		return 0
	}
	return max(0, moment.Sub(j.writes[at].acknowledged))
}

// read is linearizable, and lists the keys of the leases that nobody renews.
func (j *judge) read(ctx context.Context, client *clientv3.Client) error {
	began := time.Now()
	response, err := client.Get(ctx, expiringPrefix, clientv3.WithPrefix(), clientv3.WithKeysOnly())
	if err != nil {
		return err
	}
	j.locked(func() {
		if j.lag(response.Header.Revision, began) > 0 {
			j.figures[staleReads]++
		}
		j.checkExpiring(response, began)
	})
	return nil
}

func (j *judge) readSerializable(ctx context.Context, client *clientv3.Client) error {
	began := time.Now()
	response, err := client.Get(ctx, smallKey, clientv3.WithSerializable())
	if err == nil {
		j.locked(func() { j.raise("serializableLagSeconds", j.lag(response.Header.Revision, began)) })
	}
	return err
}
