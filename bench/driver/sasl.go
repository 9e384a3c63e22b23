package driver

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The SASL credentials of a Crowd. It uses SCRAM-SHA-256 after UseTLS, and PLAIN otherwise.
const (
	CrowdUser     = "crowd"
	CrowdPassword = "bench"
)

// saltedPassword replaces SCRAM's key derivation, for which thousands of clients would take the brokers' CPU time.
var saltedPassword = sha256.Sum256([]byte(CrowdPassword))

// CreateCrowdUser stores the SCRAM credential, and waits until a client can authenticate at addr.
func (b Brokers) CreateCrowdUser(ctx context.Context, addr string) error {
	resp, err := b.do(ctx, &kmsg.AlterUserSCRAMCredentialsRequest{Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{
		{Name: CrowdUser, Mechanism: 1, Iterations: 4096, Salt: []byte("salt"), SaltedPassword: saltedPassword[:]}}})
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode); err != nil {
		return err
	}
	return poll(ctx, createLimit, 100*time.Millisecond, func() error {
		return new(Crowd).connect(ctx, addr, func() {}, func(*Conn) error { return nil })
	})
}

// authenticate sends the requests with which a real client opens a connection.
func (c *Conn) authenticate() error {
	mechanism := "PLAIN"
	if secure != nil {
		mechanism = "SCRAM-SHA-256"
	}
	for _, req := range []kmsg.Request{&kmsg.ApiVersionsRequest{}, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism}} {
		if _, err := c.Do(req, crowdTimeout); err != nil {
			return err
		}
	}
	if secure != nil {
		return c.scram()
	}
	_, err := c.saslStep("\x00" + CrowdUser + "\x00" + CrowdPassword)
	return err
}

// scram follows RFC 5802, but does not verify the server's signature.
func (c *Conn) scram() error {
	first := "n=" + CrowdUser + ",r=" + rand.Text()
	challenge, err := c.saslStep("n,," + first)
	if err != nil {
		return err
	}
	nonce, _, _ := strings.Cut(challenge, ",")
	final := "c=biws," + nonce
	clientKey := sign(saltedPassword, "Client Key")
	proof := sign(sha256.Sum256(clientKey), first+","+challenge+","+final)
	subtle.XORBytes(proof, proof, clientKey)
	_, err = c.saslStep(final + ",p=" + base64.StdEncoding.EncodeToString(proof))
	return err
}

func sign(key [sha256.Size]byte, message string) []byte {
	mac := hmac.New(sha256.New, key[:])
	mac.Write([]byte(message))
	return mac.Sum(nil)
}

func (c *Conn) saslStep(message string) (string, error) {
	resp, err := c.Do(&kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: []byte(message)}, crowdTimeout)
	if err != nil {
		return "", err
	}
	r := resp.(*kmsg.SASLAuthenticateResponse)
	return string(r.SASLAuthBytes), kerr.ErrorForCode(r.ErrorCode)
}
