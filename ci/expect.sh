# expect CODE COMMAND...: the command must end with this exit code, and no other will do.
expect() {
    local wanted="$1" status=0
    shift
    "$@" || status=$?
    if ((status != wanted)); then
        echo "found exit code $status of \`$*\`, expected $wanted" >&2
        return 1
    fi
}
