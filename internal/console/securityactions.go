package console

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"tidemark/internal/acl"
	"tidemark/internal/auth"
	"tidemark/internal/auth/sasl"
	"tidemark/internal/ops"
	"tidemark/internal/quota"
	"tidemark/internal/wire"
)

// Credential names a SCRAM credential.
type Credential struct {
	Name      string `json:"name"`
	Mechanism string `json:"mechanism"`
}

// SetUser creates or replaces a SCRAM credential.
type SetUser struct {
	Credential
	Password   string `json:"password"`
	Iterations int32  `json:"iterations,omitempty"` // default: 4096
}

// findCredential authorizes a change, and looks the credential up. ALTER implies DESCRIBE.
func (c *call) findCredential(q Credential, p *plan) (h sasl.Hash, exists bool, err error) {
	if err := p.require(c, onCluster(acl.Alter, wire.KeyAlterUserScramCredentials)); err != nil {
		return h, false, err
	}
	h, ok := sasl.HashOf(q.Mechanism)
	if !ok || q.Name == "" {
		return h, false, failf(http.StatusBadRequest, "specify a user name, and the mechanism SCRAM-SHA-512 or SCRAM-SHA-256")
	}
	all, err := c.user.admin.Credentials(c.ctx, q.Name)
	exists = slices.ContainsFunc(all, func(u ops.Credential) bool { return u.Mechanism == h })
	if exists && c.user.principal.Name == q.Name && c.user.identity.sasl != nil && c.user.identity.sasl.Name() == q.Mechanism {
		p.Warnings = append(p.Warnings, "You signed in with this credential, so your session will end.")
	}
	for _, other := range all {
		if other.Mechanism != h {
			p.Warnings = append(p.Warnings, fmt.Sprintf("The user's %v credential keeps working with its own password.", other.Mechanism))
		}
	}
	return h, exists, err
}

func (c *call) setUser(q SetUser, p *plan) error {
	h, exists, err := c.findCredential(q.Credential, p)
	credential := ops.Credential{User: q.Name, Mechanism: h, Iterations: cmp.Or(q.Iterations, 4096)}
	switch {
	case err != nil:
		return err
	case q.Password == "":
		return failf(http.StatusBadRequest, "enter a password")
	case credential.Iterations < 4096 || credential.Iterations > 16384:
		return failf(http.StatusBadRequest, "invalid iterations %d; expected 4096 to 16384", q.Iterations)
	}
	what := fmt.Sprintf("the %v credential of user %s.", h, q.Name)
	if p.Summary = "Create " + what; exists {
		p.Summary = "Replace " + what
		p.Warnings = append(p.Warnings, "Clients with the old password can no longer authenticate.")
	}
	p.basis = p.Summary
	if strings.HasPrefix(q.Name, "User:") {
		p.Warnings = append(p.Warnings, "The name includes User:, so its principal will be User:"+q.Name+".")
	}
	if strings.TrimSpace(q.Password) != q.Password {
		p.Warnings = append(p.Warnings, "The password starts or ends with white space, which is part of it.")
	}
	p.Command = c.commandLine("users add", q.Name, "--mechanism", h.String(), "--iterations", fmt.Sprint(credential.Iterations))
	admin, password := c.user.admin, auth.NewSecret(q.Password)
	p.onApply("Saved "+what, func(ctx context.Context) error { return admin.SetCredential(ctx, credential, password) })
	return nil
}

func (c *call) deleteUser(q Credential, p *plan) error {
	h, exists, err := c.findCredential(q, p)
	if err != nil || !exists {
		return cmp.Or(err, failf(http.StatusNotFound, "user %.300s has no %v credential", q.Name, h))
	}
	what := fmt.Sprintf("the %v credential of user %s.", h, q.Name)
	p.Summary, p.Destructive = "Delete "+what, true
	p.Warnings = append(p.Warnings, "Its clients can no longer authenticate. Its ACLs and quotas remain.")
	p.Command = c.commandLine("users delete", q.Name, "--mechanism", h.String())
	admin := c.user.admin
	p.onApply("Deleted "+what, func(ctx context.Context) error { return admin.DeleteCredential(ctx, q.Name, h) })
	return nil
}

var aclResourceFlags = map[acl.ResourceType]string{acl.Topic: "--topic", acl.Group: "--group", acl.Cluster: "--cluster",
	acl.TransactionalID: "--transactional-id", acl.DelegationToken: "--delegation-token", acl.User: "--user-principal"}

// named returns the value of a list that prints as name, or the zero value.
func named[T fmt.Stringer](name string, all ...T) (found T) {
	if i := slices.IndexFunc(all, func(v T) bool { return strings.EqualFold(v.String(), name) }); i >= 0 {
		found = all[i]
	}
	return found
}

// planACL authorizes a change of one ACL, and returns the filter for exactly that ACL.
func (c *call) planACL(q ACL, verb string, key int16, p *plan) (a acl.ACL, exact acl.Filter, exists bool, err error) {
	if err := p.require(c, onCluster(acl.Alter, key)); err != nil {
		return a, exact, false, err
	}
	a = acl.ACL{Principal: q.Principal, Host: q.Host, Does: named(q.Permission, acl.Allow, acl.Deny),
		Pattern: named(q.Pattern, acl.Literal, acl.Prefixed), Resource: acl.Resource{Name: q.Name,
			Type: named(q.ResourceType, acl.Topic, acl.Group, acl.Cluster, acl.TransactionalID, acl.DelegationToken, acl.User)}}
	a.Operation, _ = acl.ParseOperation(q.Operation) // Check rejects the zero value
	if problem := a.Check(); problem != "" {
		return a, exact, false, failf(http.StatusBadRequest, "%.300s", problem)
	}
	flags := []string{"--principal", a.Principal, "--host", a.Host, "--operation", a.Operation.String(), aclResourceFlags[a.Type]}
	if a.Type != acl.Cluster {
		flags = append(flags, a.Name)
	}
	if a.Pattern == acl.Prefixed {
		flags = append(flags, "--prefix")
	}
	if a.Does == acl.Deny {
		flags = append(flags, "--deny")
	}
	p.Command, p.Columns = c.commandLine("acls "+verb, "", flags...), []string{"Principal", "Permission", "Operation", "Resource", "Host"}
	p.addRow(a.Principal, a.Does, a.Operation, fmt.Sprintf("%v %s (%s)", a.Type, a.Name, strings.ToLower(a.Pattern.String())), a.Host)
	own := a.Principal == c.user.principal.String() || a.Principal == acl.WildcardPrincipal
	if own && a.Type == acl.Cluster && a.Does == acl.Deny == (verb == "add") {
		p.Warnings = append(p.Warnings, "This ACL applies to you. Unless you are a super user, you may be unable to undo the change.")
	}
	exact = acl.Filter{Type: a.Type, Name: &a.Name, Pattern: a.Pattern, Principal: &a.Principal, Host: &a.Host,
		Operation: a.Operation, Does: a.Does}
	found, err := c.user.admin.ACLs(c.ctx, exact)
	return a, exact, len(found) > 0, err
}

func (c *call) createACL(q ACL, p *plan) error {
	a, _, exists, err := c.planACL(q, "add", wire.KeyCreateAcls, p)
	if err != nil || exists {
		return cmp.Or(err, failf(http.StatusConflict, "this ACL already exists"))
	}
	if _, _, err := acl.Network(a.Host); err != nil {
		return failf(http.StatusBadRequest, "invalid host: %.300v", err)
	}
	if err := ops.CheckMatchable(a); err != nil {
		return failf(http.StatusBadRequest, "%.700v", err)
	}
	// The CLI accepts other types, because it also manages Apache Kafka clusters with a custom principal builder.
	if kind, name, _ := strings.Cut(a.Principal, ":"); kind != acl.Anonymous.Type {
		return failf(http.StatusBadRequest, "principal %.300s: no client has the principal type %.100q; use %s:%.300s",
			a.Principal, kind, acl.Anonymous.Type, name)
	}
	if a.Operation != acl.AllOperations && !a.Type.Operations().Has(a.Operation) {
		p.Warnings = append(p.Warnings, fmt.Sprintf("No request needs %v on this type of resource, so the ACL has no effect.",
			a.Operation))
	}
	if strings.Contains(a.Name, acl.Wildcard) && (a.Name != acl.Wildcard || a.Pattern == acl.Prefixed) {
		p.Warnings = append(p.Warnings, "* is a wildcard only as the whole name of a literal pattern. For a prefix, leave it out.")
	}
	admin := c.user.admin
	p.Summary = "Create this ACL."
	p.onApply("Created the ACL.", func(ctx context.Context) error { return admin.CreateACLs(ctx, []acl.ACL{a}) })
	return nil
}

func (c *call) deleteACL(q ACL, p *plan) error {
	_, exact, exists, err := c.planACL(q, "delete", wire.KeyDeleteAcls, p)
	if err != nil || !exists {
		return cmp.Or(err, failf(http.StatusNotFound, "this ACL does not exist"))
	}
	admin := c.user.admin
	p.Summary, p.Destructive = "Delete this ACL.", true
	p.onApply("Deleted the ACL.", func(ctx context.Context) error {
		_, err := admin.DeleteACLs(ctx, []acl.Filter{exact})
		return err
	})
	return nil
}

// AlterQuota sets one quota of an entity. A null value deletes it.
type AlterQuota struct {
	Components []ops.QuotaComponent `json:"components"`
	Name       string               `json:"name"`
	Value      *float64             `json:"value"`
}

func (c *call) alterQuota(q AlterQuota, p *plan) error {
	if err := p.require(c, onCluster(acl.AlterConfigs, wire.KeyAlterClientQuotas)); err != nil {
		return err
	}
	admin, entity := c.user.admin, ops.QuotaEntityOf(q.Components)
	if err := admin.SetQuota(c.ctx, entity, q.Name, q.Value, true); err != nil {
		return err
	}
	var flags []string
	for _, part := range q.Components {
		switch {
		case part.Name == nil:
			flags = append(flags, "--default-"+part.Type)
			continue
		case q.Value == nil:
		case part.Type == quota.User && strings.HasPrefix(*part.Name, "User:"):
			return failf(http.StatusBadRequest, "quotas use the user name without User:")
		case strings.Contains(*part.Name, "*"):
			p.Warnings = append(p.Warnings, "The name is literal, not a pattern. For all names, set the default quota.")
		}
		flags = append(flags, "--"+part.Type, *part.Name)
	}
	what := fmt.Sprintf("%s of %s", q.Name, entityText(q.Components))
	done := "Deleted " + what + "."
	if p.Summary, p.Command = "Delete "+what+".", c.commandLine("quotas delete", q.Name, flags...); q.Value != nil {
		limit := strconv.FormatFloat(*q.Value, 'f', -1, 64)
		done = "Set " + what + " to " + limit + "."
		p.Summary, p.Command = done, c.commandLine("quotas set", q.Name+"="+limit, flags...)
	}
	p.onApply(done, func(ctx context.Context) error { return admin.SetQuota(ctx, entity, q.Name, q.Value, false) })
	return nil
}
