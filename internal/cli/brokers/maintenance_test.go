package brokers

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestMaintenanceAwaitsWaves(t *testing.T) {
	for name, tt := range map[string]struct {
		led, stuck int // one leadership moves per second
		err        error
		want       time.Duration
	}{
		"none left":    {},
		"all move":     {led: 5, want: 5 * time.Second},
		"no successor": {led: 5, stuck: 2, want: 3*time.Second + wavePatience},
		"no metadata":  {led: 5, err: context.DeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			awaitWaves(t.Context(), func(context.Context) (int, error) {
				return max(tt.stuck, tt.led-int(time.Since(began)/time.Second)), tt.err
			})
			if took := time.Since(began); took != tt.want {
				t.Errorf("%s: waited %v, want %v", name, took, tt.want)
			}
		})
	}
}
