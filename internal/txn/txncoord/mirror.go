package txncoord

import (
	"errors"

	"tidemark/internal/mirror"
	"tidemark/internal/model"
)

// becameMirror reports whether a marker was rejected because of a failback. The other cluster has decided the transaction's
// records by then, or they are discarded, so the transaction ends without that marker.
func (c *Coordinator) becameMirror(tp model.TopicPartition, err error) bool {
	if !errors.Is(err, mirror.ErrReadOnly) {
		return false
	}
	topic, _ := mirror.TopicOf(c.cfg.Image(), tp.Topic)
	return topic.Follows()
}
