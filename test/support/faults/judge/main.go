// The judge uses a cluster as an application does, through etcd's own Go client with all endpoints, and reports what
// went wrong for it. It knows nothing of the faults, and reads neither metrics nor logs nor a member's status.
//
//	judge [-quiet] [-bursts] ENDPOINT...
//
// It prints "ready" once it has a watch and a lease on every member. When its input ends, it prints its report as JSON.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"log"
	"os"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
)

const (
	callTimeout  = 5 * time.Second
	retryDelay   = 500 * time.Millisecond
	startTimeout = 2 * time.Minute
	// A watch that lags for longer is silent, and a lease that is overdue for longer is wrongly kept.
	patience = 10 * time.Second
)

type judge struct {
	endpoints []string
	// Ends when no more calls are to be started.
	running context.Context
	calls   sync.WaitGroup

	// Guards everything below, and the fields of the watches and leases.
	mutex    sync.Mutex
	start    time.Time
	kinds    map[string]*callRecord
	errors   map[string]*errorRecord
	writes   []write
	watches  []*watch
	holders  []*holder
	expiring map[string]*expiringLease
	figures  map[string]float64
}

var isQuiet = flag.Bool("quiet", false, "write only rarely, and abandon one long lease")
var hasBursts = flag.Bool("bursts", false, "also send bursts of concurrent puts, some very large, through one client")

func main() {
	flag.Parse()
	running, stop := context.WithCancel(context.Background())
	j := &judge{
		endpoints: flag.Args(),
		running:   running,
		start:     time.Now(),
		kinds:     map[string]*callRecord{},
		errors:    map[string]*errorRecord{},
		expiring:  map[string]*expiringLease{},
		figures:   map[string]float64{staleReads: 0, wrongEvents: 0, doubledWrites: 0, earlyExpiries: 0},
	}
	deadline := time.AfterFunc(startTimeout, func() { log.Fatal("not every member serves") })
	j.startWatches("leaderWatch", true)
	j.startWatches("plainWatch", false)
	j.startHolders()
	j.startCalls()
	deadline.Stop()
	fmt.Println("ready")

	io.Copy(io.Discard, os.Stdin)
	end := time.Now()
	stop()
	j.calls.Wait()
	j.checkHolders()
	if err := json.NewEncoder(os.Stdout).Encode(j.report(end)); err != nil {
		log.Fatal(err)
	}
}

// connect returns a client that has reached every member. Each activity has its own client, because the balancer takes
// the members in turn, and activities that shared it could fall into step with it and always meet the same member.
func (j *judge) connect() *clientv3.Client {
	// With the default of up to two minutes, chance would decide whether the client meets a returning member.
	reconnect := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 20 * time.Second}
	reconnect.Backoff.MaxDelay = 2 * time.Second
	client, err := clientv3.New(clientv3.Config{
		Endpoints: j.endpoints,
		// gRPC allows no shorter interval.
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: callTimeout,
		DialOptions:          []grpc.DialOption{grpc.WithConnectParams(reconnect)},
		Logger:               zap.NewNop(),
	})
	if err != nil {
		log.Fatal(err)
	}
	j.onEveryMember(func(isNew func(uint64) bool) {
		if response, err := client.Get(j.running, smallKey); err == nil {
			isNew(response.Header.MemberId)
		}
	})
	return client
}

// onEveryMember repeats an attempt until it has passed the ID of every member to isNew.
func (j *judge) onEveryMember(attempt func(isNew func(member uint64) bool)) {
	seen := map[uint64]bool{}
	for len(seen) < len(j.endpoints) {
		attempt(func(member uint64) bool {
			wasSeen := seen[member]
			seen[member] = true
			return !wasSeen
		})
		time.Sleep(10 * time.Millisecond)
	}
}

func (j *judge) locked(action func()) {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	action()
}

// raise records the maximum of a figure. The caller holds the mutex.
func (j *judge) raise(figure string, duration time.Duration) {
	j.figures[figure] = max(j.figures[figure], seconds(duration))
}

func seconds(duration time.Duration) float64 {
	return float64(duration.Milliseconds()/100) / 10
}
