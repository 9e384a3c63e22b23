package data

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestIsRejection(t *testing.T) {
	for err, want := range map[*kerr.Error]bool{
		kerr.MessageTooLarge:          true,
		kerr.InvalidRecord:            true,
		kerr.TopicAuthorizationFailed: true,
		kerr.NotLeaderForPartition:    false,
		kerr.RequestTimedOut:          false,
		kerr.NotEnoughReplicas:        false,
		kerr.OutOfOrderSequenceNumber: false,
		kerr.InvalidProducerEpoch:     false,
	} {
		if got := isRejection(err.Code); got != want {
			t.Errorf("%s: got %t, want %t", err.Message, got, want)
		}
	}
}
