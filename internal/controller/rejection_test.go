package controller

import "testing"

func TestRejectedProposalIsNotAcceptedLater(t *testing.T) {
	s := newSites(t, "---")
	s.want(s.topic("t", "", 1, 2, 3), "")
	s.lose(3)
	delayed := *s.part("t")
	s.want(s.propose("t", &delayed, 1, 2, 3), "is fenced")
	s.decide(&BrokerHeartbeat{Broker: 3, Epoch: s.epoch(3), MetadataOffset: s.img.Offset})
	s.want(s.propose("t", &delayed, 1, 2, 3), "is stale")
	s.isr("t", 1, 2, 3)
}
