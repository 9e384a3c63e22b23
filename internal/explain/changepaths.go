package explain

import (
	"cmp"

	"tidemark/internal/diagnosis/report"
)

// paths is a set of the parts of a broker that a change can act on, or in which a finding shows harm.
type paths uint

const (
	connectionPath paths = 1 << iota // listeners, TLS and authentication
	dataPath                         // the speed of writes and replication
	validationPath                   // which records a leader accepts
	durabilityPath                   // the minimum ISR, and elections
	retentionPath                    // which records are kept, and the space that they take
	tierPath
	groupPath
	transactionPath
	topicPath // which topics and partitions exist
	authorizationPath

	anyPath = ^paths(0)
)

// settingPaths classifies configs by a part of their names. The first match applies.
var settingPaths = []struct {
	parts []string
	paths paths
}{
	{[]string{"principal", "ssl.client.auth"}, connectionPath | authorizationPath},
	{[]string{"ssl.", "sasl.", "listener", "connection", "socket.request", "controller.quorum"}, connectionPath},
	{[]string{"authoriz", "super.users", "allow.everyone"}, authorizationPath},
	{[]string{"remote.", "rsm.", "tiered"}, tierPath | retentionPath},
	{[]string{"group.", "consumer.", "share.", "offset", "deadletter"}, groupPath},
	{[]string{"transaction", "producer.id"}, transactionPath},
	{[]string{"min.insync", "unclean"}, durabilityPath},
	{[]string{"auto.create", "num.partitions", "replication.factor"}, topicPath},
	{[]string{"cleanup.policy", "timestamp"}, validationPath | retentionPath},
	{[]string{"retention", "compaction", "cleanable"}, retentionPath},
	{[]string{"message.bytes", "message.max", "compression"}, validationPath | dataPath},
	{[]string{"segment.", "log.roll", "cleaner"}, dataPath | retentionPath},
	{[]string{"replica", "fetch", "flush", "threads", "socket.", "queued", "memory", "scrub"}, dataPath},
}

func pathsOfSetting(name string) paths {
	for _, row := range settingPaths {
		if hasAnyPart(name, row.parts) {
			return row.paths
		}
	}
	return 0
}

// actsOn returns the paths that a change can act on.
func (c Change) actsOn() paths {
	switch c.Kind {
	case report.CertificateReloaded, report.CredentialChanged:
		return connectionPath
	case report.QuotaChanged:
		return pathsOfSetting(c.Setting) & connectionPath // the other quotas have a finding of their own
	case report.ReassignmentStarted:
		return dataPath | durabilityPath | retentionPath
	case report.PartitionsAdded, report.TopicRemoved, report.TopicRecreated:
		return topicPath | groupPath
	}
	if c.NewVersion != "" {
		return anyPath
	}
	all := pathsOfSetting(c.Setting)
	for _, name := range c.settings {
		all |= pathsOfSetting(name)
	}
	return all
}

var errorPaths = map[string]paths{
	"MESSAGE_TOO_LARGE": validationPath, "INVALID_RECORD": validationPath, "INVALID_TIMESTAMP": validationPath,
	"UNSUPPORTED_COMPRESSION_TYPE": validationPath, "RECORD_LIST_TOO_LARGE": dataPath, "REQUEST_TIMED_OUT": dataPath,
	"UNKNOWN_TOPIC_OR_PARTITION": topicPath, "UNKNOWN_TOPIC_ID": topicPath, "INCONSISTENT_TOPIC_ID": topicPath,
	"INVALID_REPLICATION_FACTOR": topicPath, "OFFSET_OUT_OF_RANGE": retentionPath | topicPath,
	"NOT_LEADER_OR_FOLLOWER": connectionPath, "KAFKA_STORAGE_ERROR": tierPath, "UNKNOWN_SERVER_ERROR": anyPath,
}

func pathsOfErrors(e *report.Errors) paths {
	switch {
	case e.Request == "":
		return connectionPath
	case isDenial(e):
		return authorizationPath
	case isUnderMinISRError(e):
		return durabilityPath
	}
	return cmp.Or(errorPaths[e.Error], groupPath|transactionPath)
}

var codePaths = map[Code]paths{
	CodeDiskFull: retentionPath, CodeFilesWait: retentionPath, CodeRetention: retentionPath, CodeSuddenRetention: retentionPath,
	CodeUncleanElection: durabilityPath, CodeRecordsLost: durabilityPath, CodeMoveBlocked: durabilityPath, CodeMoving: dataPath,
	CodeTransactionOpen: transactionPath, CodeTransactionHanging: transactionPath, CodeStateMemoryFull: groupPath | transactionPath,
	CodeCertificateRejected: connectionPath, CodeNodeUnauthorized: authorizationPath, CodeTopicDeleted: topicPath,
	CodeTierUploadStalled: tierPath, CodeTierMetadata: retentionPath,
}

// suffersOn returns the paths in which a finding shows harm.
func (f *draft) suffersOn() paths {
	all := codePaths[f.Code]
	for _, e := range f.harm.errors {
		all |= pathsOfErrors(e)
	}
	switch {
	case f.Culprit.Kind == OfGroup:
		all |= groupPath
	case f.Culprit.Kind == OfStore:
		all |= tierPath
	case f.Cause.Resource != "" && f.Cause.Resource != OnQuota || f.harm.followersReported:
		all |= dataPath
	case f.Code.has(closesConnections | failsDials):
		all |= connectionPath
	}
	if f.harm.underMin > 0 {
		all |= durabilityPath
	}
	return all
}
