package console

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"tidemark/internal/acl"
	"tidemark/internal/wire"
)

// DevCommand is a request to the supervisor of tidemark dev. Each connection to its socket carries
// one DevCommand and one DevState, as JSON.
type DevCommand struct {
	// Verb is kill, pause, resume or restart for Nodes, or start-load or stop-load. "" changes nothing.
	Verb  string `json:"verb"`
	Nodes []int  `json:"nodes,omitempty"`
}

// DevState is the state of a local cluster.
type DevState struct {
	Nodes []DevNode `json:"nodes"`
	// LoadTopic is the topic of the sample load while that runs.
	LoadTopic string `json:"loadTopic,omitempty"`
	Error     string `json:"error,omitempty"` // why the command failed
}

// DevNode is one process of a local cluster.
type DevNode struct {
	ID    int    `json:"id"`
	Rack  string `json:"rack"`
	State string `json:"state"` // running, paused or stopped
}

func (c *call) dev(none) (DevState, error) {
	if err := c.require(describeCluster); err != nil {
		return DevState{}, err
	}
	return c.supervisor(DevCommand{})
}

func (c *call) devCommand(q DevCommand) (DevState, error) {
	err := c.require(onCluster(acl.Alter, wire.KeyUnregisterBroker))
	// Logged first, because the command may kill this process.
	c.audit(slog.LevelInfo, "dev command", err, "verb", clip(q.Verb), "nodes", clip(fmt.Sprint(q.Nodes)))
	var state DevState
	if err == nil {
		state, err = c.supervisor(q)
	}
	c.recordAction("dev", fmt.Sprint(q.Verb, " ", q.Nodes), nil, err)
	return state, err
}

func (c *call) supervisor(q DevCommand) (state DevState, err error) {
	if c.o.DevSocket == "" {
		return state, failf(http.StatusNotFound, "this cluster was not started by tidemark dev")
	}
	conn, err := AtSocket(c.o.DevSocket, func(alias string) (net.Conn, error) { return new(net.Dialer).DialContext(c.ctx, "unix", alias) })
	if err != nil {
		return state, failf(http.StatusServiceUnavailable, "tidemark dev is not running: %v", err)
	}
	defer conn.Close()
	defer context.AfterFunc(c.ctx, func() { _ = conn.SetDeadline(time.Now()) })()
	if err = json.NewEncoder(conn).Encode(q); err == nil {
		err = json.NewDecoder(conn).Decode(&state)
	}
	switch {
	case err != nil:
		return state, failf(http.StatusServiceUnavailable, "tidemark dev did not respond: %v", err)
	case state.Error != "":
		return state, failf(http.StatusConflict, "%s", state.Error)
	}
	return state, nil
}
