package node

import (
	"testing"

	"tidemark/internal/auth/sasl"
	"tidemark/internal/metadata"
)

// A replaced controller is formatted with a user that the start of the log lacks.
func TestBootstrapUserSurvivesTheReplayOfOlderMetadata(t *testing.T) {
	with, img := metadata.Empty(), metadata.Empty()
	with.ScramCredentials[metadata.ScramKey{User: "node2", Mechanism: int8(sasl.SHA512)}] = &metadata.UserScramCredentialRecord{}
	users := scramUsers{image: func() *metadata.Image { return img }, bootstrap: with}
	_, who, ok := users.Credential(sasl.SHA512, "node2", false)
	if !ok || who.Revoked() {
		t.Fatal("the user is revoked before the log has created it")
	}
	if img = with; who.Revoked() {
		t.Error("the user is revoked although it exists")
	}
	if img = metadata.Empty(); !who.Revoked() {
		t.Error("the user is not revoked after its deletion")
	}
}
