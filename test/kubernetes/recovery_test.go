package kubernetes

import (
	"testing"

	"tidemark/test/cluster"
)

const offline = "kubectl exec tidemark-0 -c hold -- tidemark "

func TestRecoverTheQuorum(t *testing.T) {
	underLoad(t, "replicas=3", func(r *release) {
		cluster.WaitISR(t, bootstrap, "orders", 3, patience)
		r.run("kubectl cordon a1 b1 c1")
		r.run("kubectl delete pvc data-tidemark-1 data-tidemark-2 --wait=false")
		r.run("kubectl delete pod tidemark-1 tidemark-2 --grace-period 1" + inTime)

		r.hold("[0,1,2]")
		r.run(offline + "quorum recover --stopped 1,2 --yes" + serverSettings)
		r.run(upgrade("--set-json hold=[1,2]"))
		r.awaitPod(0, isReady)
		r.apply("--set-json hold=[]")
		t.Log(try(tidemark("elect --unclean --topic orders --yes"))) // needed only after an unclean shutdown
		cluster.WaitISR(t, bootstrap, "orders", 3, patience)
	})
}

func TestOfflineCommandsAndALostVolume(t *testing.T) {
	underLoad(t, "replicas=3", func(r *release) {
		r.hold("[0]")
		r.run(offline + "storage check" + serverSettings)
		r.run(offline + "storage strays list" + serverSettings)
		const volume = "/proc/1/root/var/lib/kafka/"
		r.busybox("hold", "mv "+volume+"data/__cluster_metadata-0 "+volume+"old-metadata")
		r.awaitPod(0, "jsonpath={.status.ephemeralContainerStatuses[0].state.terminated.reason}=Completed")
		r.writable()

		r.run("kubectl delete pvc data-tidemark-0 --wait=false")
		r.run("kubectl delete pod tidemark-0" + inTime)
		r.apply("--set-json hold=[]")
		cluster.WaitISR(t, bootstrap, "orders", 3, patience)
	})
}
