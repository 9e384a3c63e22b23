package metasync

import (
	"tidemark/internal/acl"
	"tidemark/internal/metadata"
	"tidemark/internal/mirror"
)

// aclHistory has the records by which a mirror comes to own ACLs that it did not create.
type aclHistory struct {
	clusterID, sourceID string
	// inherited are ACLs that the source already had when it became the writer. One that it has removed since is revoked. One that
	// this cluster lacks is the source's own, or was revoked here while this cluster was the writer.
	inherited map[string]bool
	// retired are the ACLs that deleted mirrors owned, and moved those mirrors' topics that are still writable here.
	retired map[string]bool
	moved   []string
	// A round cannot tell whether the mirror selects the ACLs of promoted topics, or of groups that it has not listed.
	promoted       []string
	groupsUnlisted bool
}

func readACLHistory(img *metadata.Image, clusterID string, m mirror.Mirror) *aclHistory {
	configs := img.Configs[mirror.Resource()]
	h := &aclHistory{clusterID: clusterID, sourceID: m.SourceClusterID, inherited: mirror.InheritedACLs(m.Name).Read(configs),
		retired: mirror.RetiredACLs.Read(configs)}
	if len(h.retired) == 0 {
		return h
	}
	for name := range img.Topics.ByName {
		if h.retired[mirror.TopicFingerprint(h.sourceID, name)] && !mirror.IsReadOnly(img, name) {
			h.moved = append(h.moved, name)
		}
	}
	return h
}

// claim moves the selected local ACLs from the history to owned. It forgets an inherited ACL that the source has removed, so
// that a new grant of it is copied.
func (h *aclHistory) claim(owned map[string]bool, source, local []acl.ACL, selects func(acl.ACL) bool) {
	if len(h.inherited)+len(h.retired) == 0 {
		return
	}
	kept := map[string]bool{}
	for _, a := range source {
		undecided := (a.Type == acl.Topic && appliesToAny(a, h.promoted)) || (a.Type == acl.Group && h.groupsUnlisted)
		if h.staysInSource(a) && (selects(a) || undecided) {
			kept[mirror.Fingerprint(h.clusterID, a)] = true
		}
	}
	for _, a := range local {
		id, inheritedID := mirror.Fingerprint(h.sourceID, a), mirror.Fingerprint(h.clusterID, a)
		switch {
		case h.inherited[inheritedID] && !selects(a): // its topic or group may follow later
			kept[inheritedID] = true
		case h.inherited[inheritedID], h.retired[id] && selects(a) && !h.servesMoved(a):
			owned[id] = true
			delete(kept, inheritedID)
			delete(h.retired, id)
		}
	}
	h.inherited = kept
}

// staysInSource reports whether an ACL of the source must not be created here.
func (h *aclHistory) staysInSource(a acl.ACL) bool {
	return h.inherited[mirror.Fingerprint(h.clusterID, a)]
}

// servesMoved reports whether an application that has moved here may need the ACL, while the source's ACLs are being cleaned up.
func (h *aclHistory) servesMoved(a acl.ACL) bool {
	if a.Type == acl.Topic {
		return appliesToAny(a, h.moved)
	}
	return len(h.moved) > 0
}
