package main

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	expiringPrefix  = "/judge/expiring/"
	expiringSeconds = 3
	longSeconds     = 25
	heldSeconds     = 10
)

// A holder renews a lease for as long as the judge runs, and takes a new one if it is lost.
type holder struct {
	client *clientv3.Client
	id     clientv3.LeaseID
}

// An expiringLease has a key, and is never renewed.
type expiringLease struct {
	// The lease must last until earliest, and should end at latest.
	earliest, latest time.Time
	revision         int64
	lastSeen         time.Time
	isLost           bool
}

// startHolders renews a lease through every member, wherever the balancer happens to put the streams.
func (j *judge) startHolders() {
	client := j.connect()
	j.onEveryMember(func(isNew func(uint64) bool) {
		granted, err := client.Grant(j.running, heldSeconds)
		if err != nil {
			return
		}
		lessor := clientv3.NewLease(client)
		renewals, _ := lessor.KeepAlive(j.running, granted.ID)
		if first := <-renewals; first == nil || !isNew(first.MemberId) {
			lessor.Close()
			return
		}
		h := &holder{client: client, id: granted.ID}
		j.holders = append(j.holders, h)
		j.calls.Go(func() { j.hold(h, lessor, renewals) })
	})
}

func (j *judge) hold(h *holder, lessor clientv3.Lease, renewals <-chan *clientv3.LeaseKeepAliveResponse) {
	for {
		for range renewals {
		}
		lessor.Close()
		if j.running.Err() != nil {
			return
		}
		// The client gives up when a TTL has passed without a response. The store may still have the lease.
		j.locked(func() {
			j.figures["endedRenewals"]++
			j.noteError("keepAlive: the renewals ended", time.Now())
		})
		for !j.replaceIfLost(h) {
			if j.running.Err() != nil {
				return
			}
			time.Sleep(retryDelay)
		}
		lessor = clientv3.NewLease(h.client)
		renewals, _ = lessor.KeepAlive(j.running, h.id)
	}
}

// replaceIfLost returns whether the holder now has a lease.
func (j *judge) replaceIfLost(h *holder) bool {
	ctx, cancel := context.WithTimeout(context.Background(), callTimeout)
	defer cancel()
	if h.id != clientv3.NoLease {
		response, err := h.client.TimeToLive(ctx, h.id)
		if err != nil || response.TTL >= 0 {
			return err == nil
		}
		h.id = clientv3.NoLease
		j.locked(func() { j.figures["lostLeases"]++ })
	}
	granted, err := h.client.Grant(ctx, heldSeconds)
	if err == nil {
		h.id = granted.ID
	}
	return err == nil
}

// checkHolders finds the losses that no renewal has reported yet.
func (j *judge) checkHolders() {
	for _, h := range j.holders {
		j.calls.Go(func() { j.replaceIfLost(h) })
	}
	j.calls.Wait()
}

func (j *judge) grantExpiring(ctx context.Context, client *clientv3.Client) error {
	ttl := int64(expiringSeconds)
	if *isQuiet {
		ttl = longSeconds
	}
	lease := &expiringLease{earliest: time.Now().Add(time.Duration(ttl) * time.Second)}
	granted, err := client.Grant(ctx, ttl)
	if err != nil {
		return err
	}
	lease.latest = time.Now().Add(time.Duration(granted.TTL) * time.Second)
	key := fmt.Sprintf("%s%x", expiringPrefix, granted.ID)
	response, err := client.Put(ctx, key, "", clientv3.WithLease(granted.ID))
	if err == nil {
		lease.revision = response.Header.Revision
		j.locked(func() { j.expiring[key] = lease })
	}
	return err
}

// checkExpiring compares a list of the keys with their deadlines. The caller holds the mutex.
func (j *judge) checkExpiring(response *clientv3.GetResponse, began time.Time) {
	listed := map[string]bool{}
	for _, kv := range response.Kvs {
		listed[string(kv.Key)] = true
	}
	for key, lease := range j.expiring {
		if listed[key] && began.After(lease.lastSeen) {
			lease.lastSeen = began
		}
		if !listed[key] && response.Header.Revision >= lease.revision && time.Now().Before(lease.earliest) {
			lease.isLost = true
		}
	}
}

// overdue returns for how long a key outlived its lease, counting only the seconds in which the store took writes.
// The quiet load has too few writes to tell, so all of its time counts.
func (j *judge) overdue(lease *expiringLease) time.Duration {
	if *isQuiet {
		return max(0, lease.lastSeen.Sub(lease.latest))
	}
	served := map[time.Duration]bool{}
	for _, each := range j.writes {
		if each.acknowledged.After(lease.latest) && each.acknowledged.Before(lease.lastSeen) {
			served[each.acknowledged.Sub(lease.latest).Truncate(time.Second)] = true
		}
	}
	return time.Duration(len(served)) * time.Second
}
