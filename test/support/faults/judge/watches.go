package main

import (
	"context"
	"errors"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// A watch follows the puts as a cache does: whenever it ends, it is opened again after the last revision that it saw.
type watch struct {
	kind string
	// The watch has seen everything up to this revision.
	revision   int64
	seen       map[int64]bool
	opened     time.Time
	longestLag time.Duration
	// The first revision of each value, by its beginning. Every put has a random value.
	values map[string]int64
}

var errWatchClosed = errors.New("the watch was closed")

// startWatches opens a watch on every member, wherever the balancer happens to put the streams.
func (j *judge) startWatches(kind string, requiresLeader bool) {
	client := j.connect()
	ctx := j.running
	if requiresLeader {
		ctx = clientv3.WithRequireLeader(ctx)
	}
	j.onEveryMember(func(isNew func(uint64) bool) {
		watcher := clientv3.NewWatcher(client)
		responses := watcher.Watch(ctx, watchedPrefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		created := <-responses
		if !created.Created || !isNew(created.Header.MemberId) {
			watcher.Close()
			return
		}
		w := &watch{kind: kind, revision: created.Header.Revision, seen: map[int64]bool{}, opened: time.Now()}
		w.values = map[string]int64{}
		j.watches = append(j.watches, w)
		go func() {
			for j.follow(w, responses); ctx.Err() == nil; j.follow(w, responses) {
				watcher.Close()
				time.Sleep(retryDelay)
				j.locked(func() { w.opened = time.Now() })
				watcher = clientv3.NewWatcher(client)
				responses = watcher.Watch(ctx, watchedPrefix, clientv3.WithPrefix(), clientv3.WithRev(w.revision+1))
			}
		}()
	})
}

// follow returns when the watch has ended.
func (j *judge) follow(w *watch, responses clientv3.WatchChan) {
	err := errWatchClosed
	for response := range responses {
		if response.Err() != nil {
			err = response.Err()
		}
		j.locked(func() {
			for _, event := range response.Events {
				if event.Kv.ModRevision <= w.revision {
					j.figures[wrongEvents]++
				}
				w.revision = event.Kv.ModRevision
				w.seen[w.revision] = true
				value := string(event.Kv.Value[:smallBytes])
				if first, isKnown := w.values[value]; !isKnown {
					w.values[value] = w.revision
				} else if first != w.revision {
					j.figures[doubledWrites]++
				}
			}
		})
	}
	if j.running.Err() == nil {
		j.locked(func() { j.noteError(w.kind+": "+err.Error(), time.Now()) })
	}
}

// measureWatches records for how long each watch has been open without delivering an acknowledged put.
func (j *judge) measureWatches() {
	j.locked(func() {
		now := time.Now()
		for _, w := range j.watches {
			w.longestLag = max(w.longestLag, min(j.lag(w.revision, now), now.Sub(w.opened)))
		}
	})
}

// openWatch succeeds if a new watch that requires no leader is created.
func openWatch(ctx context.Context, client *clientv3.Client) error {
	watcher := clientv3.NewWatcher(client)
	defer watcher.Close()
	response := <-watcher.Watch(ctx, "/judge/unwritten", clientv3.WithCreatedNotify())
	switch {
	case response.Err() != nil:
		return response.Err()
	case response.Created:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	}
	return errWatchClosed
}
