package controller

import (
	"tidemark/internal/feature"
	"tidemark/internal/metadata"
)

// checkCapabilities rejects the registration of a node that lacks a capability in use.
func checkCapabilities(img *metadata.Image, n feature.Node) Result {
	if err := feature.CheckRegistration(img, n); err != nil {
		return fail(UnsupportedVersion, "Unable to register because %v.", err)
	}
	return Result{}
}
