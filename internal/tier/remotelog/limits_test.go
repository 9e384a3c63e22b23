package remotelog

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSlotsAreBusyUntilOneIsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var s slots
		s.resize(1)
		work := func() {
			release, _ := s.acquire(t.Context())
			time.AfterFunc(time.Minute, release)
		}
		expect := func(when string, want time.Time) {
			t.Helper()
			if got := s.busySince(); !got.Equal(want) {
				t.Errorf("%s: busy since %v, want %v", when, got, want)
			}
		}
		began := time.Now()
		for range 3 {
			work()
		}
		expect("after two waits", began)
		<-time.After(time.Hour)
		expect("idle", time.Time{})
		work()
		expect("without a wait", time.Time{})
	})
}
