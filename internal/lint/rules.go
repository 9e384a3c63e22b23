package lint

import (
	"fmt"
	"go/ast"
	"path"
	"slices"
	"strings"
)

const modulePath = "tidemark"

// rooms are packages whose sub-packages have a layer and edges of their own.
var rooms = []string{"api", "audit", "auth", "budget", "diagnosis", "tier", "mirror", "ops", "share", "txn"}

// sameLayer lists, for layers in which packages may import each other, what each may import.
var sameLayer = map[string][]string{
	"diagnosis/sharefaults": {"budget/sweep"},

	"configdef": {"metadata"},

	"mask":     {"acl", "metadata"},
	"effect":   {"configdef", "metadata"},
	"handover": {"metadata"}, "failnotice": {"metadata"},
	"feature":  {"health", "metadata", "mirror", "placement"},
	"producer": {}, "recovery": {"metadata"}, "placement": {"handover", "metadata", "health", "recovery"},
	"replica":    {"health", "pipeline"},
	"controller": {"configdef", "feature", "handover", "health", "metadata", "placement", "recovery", "quota", "acl", "mirror", "tier"},
	"acl":        {"metadata"},
	"group":      {"configdef", "metadata", "mirror", "share/sharestate", "share/shareconfig"},

	"share/shareconfig": {"configdef", "metadata"},

	"share/sharecoord": {"purgatory", "partition", "corehost"}, "api/sharestate": {"api"},
	"share": {"share/sharestate", "share/shareconfig"}, "share/sharefetch": {"purgatory", "partition"}, "api/share": {"api"},
	"commitlog": {"vfs", "wal"}, "wal": {"vfs"}, "lostfound": {"vfs"}, "wire": {"vfs"}, "peer": {"wire", "environ", "netdial"},
	"environ": {"vfs", "netdial"}, "objstore": {"netdial"}, "serde": {"netdial"},
	"purgatory": {"journal"}, "session": {"journal"},
	"partition":   {"journal", "purgatory", "session"},
	"fetcher":     {"journal", "purgatory", "session", "partition"},
	"corehost":    {"purgatory", "partition"},
	"coordinator": {"partition", "corehost"},
	"txn":         {"metadata"}, "txn/txncoord": {"purgatory", "partition", "corehost"},
	"quorum": {"journal", "observer"},

	"mirror": {"acl", "metadata", "producer", "replica"}, "mirror/mirrorfetch": {"partition", "purgatory"},

	"tier/layout": {"objstore"}, "tier/remotelog": {"partition"},

	"active":   {"journal", "quorum"},
	"observer": {"journal"},
	"audit":    {"journal"},
	"logdir":   {"stray", "journal", "purgatory", "partition"},
	"broker": {"journal", "purgatory", "session", "partition", "fetcher", "coordinator", "observer", "logdir",
		"mirror/mirrorfetch"},
	"api": {"auth", "server"},
	// Areas of requests don't know each other, and what they share knows none of them.
	"api/data": {"api", "server"}, "api/groups": {"api"}, "api/cluster": {"api"}, "api/configs": {"api"}, "api/topics": {"api"},
	"api/security": {"api", "auth/sasl"}, "api/authentication": {"api", "server", "auth/sasl"},
	"api/nodes": {"api", "server"}, "api/apitest": {"api", "server"}, "api/txn": {"api"},
	"auth/jaas": {"auth"}, "auth/bearer": {"auth", "auth/sasl"},
	"auth/sasl": {"auth"}, "auth/keystore": {"auth"}, "auth/authority": {"auth/keystore"},
	"auth/transport": {"auth", "auth/keystore", "auth/dn"},
	"status":         {"api", "audit/auditsync", "server"}, "audit/auditsync": {"api"}, "diagnosis/bundle": {"status"},
	"admin":             {"audit/auditsync", "auth", "server", "status", "diagnosis/metrics"},
	"diagnosis/metrics": {"server", "status"}, "diagnosis/history": {"journal"},
	"backup": {"ops"}, "mirror/metasync": {"ops"}, "mirror/switchover": {"mirror/metasync", "ops", "ops/failback"},
	"ops/browse": {"ops"}, "ops/failback": {"ops"}, "ops/loadtest": {"ops"}, "ops/migration": {"ops"}, "ops/tierrecovery": {"ops"},
	"node": {"config", "console", "mirror/metasync", "ops"},
	"cli": {"backup", "config", "console", "mirror/metasync", "mirror/switchover", "node", "ops",
		"ops/failback", "ops/loadtest", "ops/migration", "ops/tierrecovery"},
	"console": {"ops", "ops/browse"},
	"explain": {"configdef", "effect", "feature", "health", "pipeline", "placement", "metadata", "recovery", "replica", "controller",
		"trustedtime", "diagnosis/breakdown", "diagnosis/replicastate", "diagnosis/report", "mirror", "share/shareconfig"},
	"diagnosis/breakdown":    {"health", "metadata", "diagnosis/report"},
	"diagnosis/replicastate": {"replica", "pipeline"},
	"diagnosis/report":       {"diagnosis/replicastate", "health", "pipeline", "recovery", "trustedtime", "mirror"},
	"diagnosis/incident":     {"explain", "mask", "mirror", "diagnosis/report"},
	"diagnosis/forecast":     {"metadata", "recovery", "controller", "placement"},
}

var impure = []string{"os", "net", "context", "sync", "log/slog", "math/rand", "math/rand/v2", "os/exec", "io/ioutil", "crypto/rand"}

// Check applies every rule to every file.
func Check(files []*File) []Violation {
	var out []Violation
	for _, f := range files {
		out = append(out, checkLayers(f)...)
		out = append(out, checkPure(f)...)
		out = append(out, checkRoles(f)...)
		out = append(out, checkKmsg(f)...)
		out = append(out, checkTemplates(f)...)
		out = append(out, checkEnvironment(f)...)
		out = append(out, checkNames(f)...)
		out = append(out, checkSleep(f)...)
		out = append(out, checkLevels(f)...)
		out = append(out, checkPolling(f)...)
		out = append(out, checkCauses(f)...)
		out = append(out, checkConfigPrecedence(f)...)
		out = append(out, checkSize(f)...)
		out = append(out, checkWidth(f)...)
	}
	return append(out, checkDependencies(files)...)
}

func checkLayers(f *File) []Violation {
	from := f.pkg()
	if from == "" || f.Test {
		return nil
	}
	fl, known := layers[from]
	if !known {
		return []Violation{{"layers", f.Path,
			fmt.Sprintf("package %s has no layer; add it to internal/lint/packages.go", from)}}
	}
	var out []Violation
	for _, im := range f.Imports {
		to := internalPackage(strings.TrimPrefix(im, modulePath+"/"))
		if to == "" || to == from {
			continue
		}
		tl, ok := layers[to]
		switch {
		case !ok:
			out = append(out, Violation{"layers", f.Path, fmt.Sprintf("imports %s, which has no layer", to)})
		case tl > fl:
			out = append(out, Violation{"layers", f.Path, fmt.Sprintf("%s (L%d) imports %s (L%d)", from, fl, to, tl)})
		case tl == fl && fl > 0 && fl < 6 && !slices.Contains(sameLayer[from], to):
			out = append(out, Violation{"layers", f.Path, fmt.Sprintf("%s may not import %s of its own layer", from, to)})
		}
	}
	return out
}

func isPure(f *File) bool {
	l, ok := layers[f.pkg()]
	return ok && l <= 1 && !f.Test && path.Base(f.Dir) != "gen"
}

func checkPure(f *File) []Violation {
	if !isPure(f) {
		return nil
	}
	var out []Violation
	for _, im := range f.Imports {
		if slices.Contains(impure, im) {
			out = append(out, Violation{"pure", f.Path, fmt.Sprintf("a pure package imports %q", im)})
		}
	}
	ast.Inspect(f.Syntax, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			out = append(out, Violation{"pure", f.pos(n), "a pure package starts a goroutine"})
		case *ast.SelectorExpr:
			if isSelector(n, "time", "Now", "After", "Sleep", "Since", "Until", "NewTimer", "NewTicker", "AfterFunc", "Tick") {
				out = append(out, Violation{"pure", f.pos(n), "a pure package reads the clock: time." + n.Sel.Name})
			}
		}
		return true
	})
	return out
}

func isSelector(n *ast.SelectorExpr, pkg string, names ...string) bool {
	id, ok := n.X.(*ast.Ident)
	return ok && id.Name == pkg && slices.Contains(names, n.Sel.Name)
}

func checkRoles(f *File) []Violation {
	forbidden := map[string][]string{
		"commitlog": {"replica"}, "replica": {"record", "commitlog"}, "quorum": {"partition"}, "observer": {"partition"},
		"corehost": {"group", "txn"}, "logdir": {"metadata"}, "partition": {"placement"},
	}
	if f.Test {
		return nil
	}
	var out []Violation
	for _, to := range forbidden[f.pkg()] {
		if slices.Contains(f.Imports, modulePath+"/internal/"+to) {
			out = append(out, Violation{"roles", f.Path, fmt.Sprintf("%s must not know %s", f.pkg(), to)})
		}
	}
	return out
}

func checkKmsg(f *File) []Violation {
	from := f.pkg()
	top, _, _ := strings.Cut(from, "/")
	if f.Test || from == "" || slices.Contains([]string{"wire", "api", "peer", "cli", "ops", "backup", "sim"}, top) {
		return nil
	}
	if slices.Contains(f.Imports, "github.com/twmb/franz-go/pkg/kmsg") {
		return []Violation{{"kmsg", f.Path, from + " imports kmsg; only wire, api, peer and the client commands may"}}
	}
	return nil
}

// checkTemplates keeps text/template out of the binary. It calls methods by name, so the linker
// would keep every exported method of every linked type: megabytes that each node maps.
func checkTemplates(f *File) []Violation {
	if f.Test || f.pkg() == "" {
		return nil
	}
	uses := slices.Contains(f.Imports, "text/template") || slices.Contains(f.Imports, "html/template")
	ast.Inspect(f.Syntax, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			uses = uses || slices.Contains([]string{"SetUsageTemplate", "SetHelpTemplate", "SetVersionTemplate"}, s.Sel.Name)
		}
		return !uses
	})
	if uses {
		return []Violation{{"templates", f.Path, "a template disables the linker's removal of unused methods; format with fmt"}}
	}
	return nil
}

func checkNames(f *File) []Violation {
	if slices.Contains([]string{"common", "util", "utils", "types", "helpers", "manager"}, f.Syntax.Name.Name) {
		return []Violation{{"names", f.Path, fmt.Sprintf("package %s says nothing about what it holds", f.Syntax.Name.Name)}}
	}
	return nil
}

func checkSleep(f *File) []Violation {
	if !f.Test {
		return nil
	}
	var out []Violation
	ast.Inspect(f.Syntax, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok && isSelector(s, "time", "Sleep") {
			out = append(out, Violation{"sleep", f.pos(n), "time.Sleep in a test: wait for an event instead"})
		}
		return true
	})
	return out
}

// namesCauses are the pure packages that interpret evidence.
var namesCauses = []string{"explain", "diagnosis/incident", "diagnosis/replicastate", "diagnosis/report"}

// checkCauses keeps explanations out of the files with rules: these emit evidence,
// and package explain says what it means.
func checkCauses(f *File) []Violation {
	if !isPure(f) || layers[f.pkg()] != 1 || slices.Contains(namesCauses, f.pkg()) {
		return nil
	}
	var out []Violation
	ast.Inspect(f.Syntax, func(n ast.Node) bool {
		if id, ok := n.(*ast.Ident); ok && (strings.Contains(id.Name, "Cause") || strings.HasPrefix(id.Name, "cause")) {
			out = append(out, Violation{"causes", f.pos(n), id.Name + " names a cause in a package of rules; package explain does"})
		}
		return true
	})
	return out
}

// maxFuncLines is the longest function that needs no excuse.
const maxFuncLines = 120

func checkSize(f *File) []Violation {
	if f.Gen || f.Test {
		return nil
	}
	var out []Violation
	for _, d := range f.Syntax.Decls {
		fn, ok := d.(*ast.FuncDecl)
		if !ok || fn.Body == nil {
			continue
		}
		lines := f.Fset.Position(fn.End()).Line - f.Fset.Position(fn.Pos()).Line + 1
		if lines > maxFuncLines && !flatSwitch(f, fn) {
			out = append(out, Violation{"size", f.pos(fn), fmt.Sprintf("function %s has %d lines; split it at %d",
				fn.Name.Name, lines, maxFuncLines)})
		}
	}
	return out
}

// flatSwitch reports whether the function carries the mark that excuses its length.
func flatSwitch(f *File, fn *ast.FuncDecl) bool {
	for _, g := range f.Syntax.Comments {
		if g.End() < fn.Body.Pos() && g != fn.Doc || g.Pos() > fn.End() {
			continue
		}
		if strings.Contains(g.Text(), "flat switch") {
			return true
		}
	}
	return false
}
