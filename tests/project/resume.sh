#!/bin/sh
# The scenario of resume.rs. It runs in an empty directory, and $1 is the project.
# shellcheck disable=SC2016 # for the stubs
set -eu
unset QUORATE_TIMES QUORATE_LAB_PART GIT_DIR GIT_INDEX_FILE GIT_WORK_TREE
mkdir -p scripts src docs tests/lab target/bin
cp "$1/scripts/test-full.sh" "$1/scripts/sources.sh" "$1/scripts/stage.sh" scripts
stub() { printf '#!/bin/sh\n%s\n' "$2" >"$1" && chmod +x "$1"; }
stub scripts/lint.sh 'echo lint >>target/ran; [ "${EDIT:-}" != yes ] || echo edited >docs/page.md'
stub scripts/unit.sh 'echo unit >>target/ran; [ "${FAIL:-}" != unit ]'
stub scripts/compiled.sh :
stub target/bin/cargo 'echo unit-full >>target/ran'
stub target/bin/rustc :
stub scripts/lab.sh '
if [ "$1" = --fingerprints ]; then
    printf "%s\n" "a $(cat tests/lab/a.rs)" "dist::cargo_install 0" "z 0"
    exit
fi
for test in a dist::cargo_install z; do
    case "$* " in *"--skip $test "*) continue ;; esac
    tests="${tests:-} $test"
    echo remaining >"$QUORATE_LAB_RECORDS/$test"
done
for test in ${tests:-}; do
    echo "$test" >>target/ran
    [ "${FAIL:-}" != "$test" ] || { echo failed >"$QUORATE_LAB_RECORDS/$test"; exit 1; }
    echo passed >"$QUORATE_LAB_RECORDS/$test"
done'
PATH=$PWD/target/bin:$PATH
export XDG_CACHE_HOME="$PWD/target/cache"
echo /target >.gitignore
touch src/main.rs docs/page.md tests/offline.rs tests/lab/a.rs
commit() { git add . && git -c user.name=test -c user.email=test@example.com -c commit.gpgsign=false commit -qm commit; }
git init -q
commit

# expect CODE RAN [VARIABLE=VALUE]…
expect() {
    expected="$1 $2" code=0
    shift 2
    : >target/ran
    env "$@" scripts/test-full.sh >target/output 2>&1 || code=$?
    found="$code $(xargs <target/ran)"
    [ "$found" = "$expected" ] || { cat target/output; echo "expected '$expected', found '$found'"; exit 1; } >&2
}
stages='lint unit unit-full' tests='a dist::cargo_install z'

expect 1 'lint unit' FAIL=unit
expect 1 'unit unit-full a dist::cargo_install' FAIL=dist::cargo_install
grep -qx 'lab tests: 1 passed, 1 failed, 1 remaining' target/output || { cat target/output >&2; exit 1; }
expect 0 'dist::cargo_install z'
expect 0 ''

# The lab tests depend on neither the documentation nor the offline tests.
echo changed | tee docs/page.md README.md >tests/offline.rs
expect 0 "$stages"
for file in src/main.rs src/untracked.rs tests/lab/client.py; do
    echo changed >"$file"
    expect 0 "$stages $tests"
done
# An edit of one lab test does not repeat the others.
echo changed >tests/lab/a.rs
expect 0 "$stages a"
commit
expect 0 dist::cargo_install
echo again >tests/lab/client.py
expect 0 "$stages $tests"
rm src/main.rs
expect 0 "$stages $tests"
expect 0 "$tests" QUORATE_LAB_PART=one

rm -r target/cache/quorate/test-full
# A stage does not count if the sources change while it runs.
expect 1 "$stages $tests" EDIT=yes
expect 0 "$stages"
