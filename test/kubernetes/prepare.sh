# Fills a new directory with all that a confined cluster needs. It runs in the repository's root, and starts nothing.
set -euo pipefail
umask 022
dir=$1 tools=$2 suite=$3 binary=$4 released_binary=$5 released_commit=$6 user=$7 old_binary=$8 old_commit=$9
lab=$dir/root/lab

mkdir -p "$lab/bin" "$lab/released-chart" "$lab/chart-0.3"
# The cluster's user cannot enter the cache. The tools remain root's, because they may be hard links into it.
cp -al "$tools" "$dir/tools" 2>/dev/null || cp -aT "$tools" "$dir/tools"
cp "$suite" "$lab/bin/suite"
cp test/kubernetes/inside.sh "$lab"
cp -r packaging/helm/tidemark "$lab/chart"
git archive "$released_commit:packaging/helm/tidemark" | tar -x -C "$lab/released-chart"
git archive "$old_commit:packaging/helm/tidemark" | tar -x -C "$lab/chart-0.3"
go run ./packaging/image -binary "$binary" -tag test -o "$lab/tidemark.tar"
go run ./packaging/image -binary "$released_binary" -tag custom -o "$lab/released.tar"
go run ./packaging/image -binary "$old_binary" -tag v0.3 -o "$lab/old.tar"
chmod -R u+w "$dir/root"
chown -R "$user:$user" "$dir/root"
chown "$user:$user" "$dir"
