package main

import "time"

// The counts of violations, which every report has.
const (
	staleReads    = "staleReads"
	wrongEvents   = "wrongEvents"
	doubledWrites = "doubledWrites"
	earlyExpiries = "earlyExpiries"
)

type report struct {
	// Other counts are missing if they are zero. Less is better for all figures.
	Figures map[string]float64     `json:"figures"`
	Calls   map[string]*callRecord `json:"calls"`
	// Times count from the moment at which the judge was ready.
	Errors map[string]*errorRecord `json:"errors"`
}

func (j *judge) report(end time.Time) report {
	j.mutex.Lock()
	defer j.mutex.Unlock()
	for kind, record := range j.kinds {
		previous := j.start
		for _, success := range append(record.successes, end) {
			j.raise(kind+"PauseSeconds", success.Sub(previous))
			previous = success
		}
	}
	for _, w := range j.watches {
		j.raise(w.kind+"LagSeconds", w.longestLag)
		if w.longestLag > patience {
			j.figures[w.kind+"Silences"]++
		}
		for _, each := range j.writes {
			if each.revision <= w.revision && !w.seen[each.revision] {
				j.figures[wrongEvents]++
			}
		}
	}
	for _, lease := range j.expiring {
		overdue := j.overdue(lease)
		j.raise("leaseOverdueSeconds", overdue)
		if overdue > patience {
			j.figures["keptLeases"]++
		}
		if lease.isLost {
			j.figures[earlyExpiries]++
		}
	}
	return report{j.figures, j.kinds, j.errors}
}
