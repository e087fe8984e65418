# shellcheck shell=bash
# Types the commands of a document, and writes its files, as a reader would.
#
# - In blocks of the language `console`, a line such as `alpha$ byzsgd keys` is typed on the host alpha, and `$ byzsgd
#   keys` on localhost. Other lines are output, which is not compared.
# - In blocks of the language `sh`, every line is typed on localhost.
# - A block of the language `python` or `yaml` is written to a file on the laptop if it has a name: the one in its first
#   line, as in `# rules.py`, or the last name in backticks with the right extension in the paragraph before it.
# - A block after the paragraph `<!-- not tested: REASON -->` is skipped. Readers do not see this paragraph.
#
# A backslash continues a command on the next line. Each host has one shell for the whole document, which starts in its
# home directory, so `cd`, `&` and `wait` work as usual. All commands must succeed, also in the background.
#
# Sourced after common.sh. The script must set `hosts` and `laptop` to the names of the hosts, and define `exec_on HOST
# COMMAND...`, which replaces the shell by the command, in the home directory of the host.

: "${work:?}"

# commands_in DOCUMENT: prints a line `HOST COMMAND` for each. For a byzsgd command in another block, which would not be
# tested, HOST is `?`.
commands_in() {
  awk -v files="$work/$(basename "$1" .md)" '
    # The last name in backticks with this extension.
    function name_in(text, extension,    name, part) {
      while (match(text, /`[^`]+`/)) {
        part = substr(text, RSTART + 1, RLENGTH - 2)
        text = substr(text, RSTART + RLENGTH)
        if (part ~ ("^[a-z/-]+[.]" extension "$")) name = part
      }
      return name
    }
    /^ *```/ {
      fenced = !fenced
      if (fenced) {
        language = substr($1, 4)
        skipped = paragraph ~ /^<!-- not tested: /
        extension = language == "python" ? "py" : language == "yaml" ? "yaml" : ""
        file = extension && !skipped ? name_in(paragraph, extension) : ""
        text = paragraph = ""
      } else if (file) {
        source = files "-" ++count "." extension
        printf "%s", text >source
        close(source)
        print "localhost cp " source " " file
      }
      next
    }
    !fenced {
      if (ended) paragraph = ""
      ended = $0 == ""
      if (!ended) paragraph = paragraph $0 " "
      next
    }
    skipped { next }
    extension {
      if (text == "" && $0 ~ ("^# [a-z/-]+[.]" extension "$")) file = $2
      text = text $0 "\n"
      next
    }
    unfinished { sub(/^ */, "") }
    !unfinished && language == "console" {
      if ($0 !~ /^[a-z0-9-]*\$ /) next
      sub(/\$ /, " ")
      if ($0 ~ /^ /) $0 = "localhost" $0
    }
    !unfinished && language == "sh" {
      if ($0 ~ /^ *(#|$)/) next
      $0 = "localhost " $0
    }
    language != "console" && language != "sh" {
      if ($0 ~ /^(\$ )?byzsgd /) print "? " $0
      next
    }
    {
      command = command $0
      unfinished = sub(/\\$/, "", command)
      if (unfinished) next
      print command
      command = ""
    }
  ' "$1"
}

# type_document DOCUMENT [FUNCTION]: types its commands, and checks that they succeed. FUNCTION is called with each
# command before it is typed.
type_document() {
  local document=$1 host command commands=0
  while read -r host command <&3; do
    [ "$host" != "?" ] || fail "$document: '$command' should be in a block of the language sh or console"
    if [[ $command == "cp $work/"* ]]; then host=${laptop:?}; else commands=$((commands + 1)); fi
    [[ " $laptop ${hosts[*]:?} " == *" $host "* ]] ||
      fail "$document: '$host\$ $command' should begin with the name of a host"
    "${2:-true}" "$command"
    type_on "$host" "$command"
  done 3< <(commands_in "$document")
  [ $commands -gt 0 ] || fail "$document has no commands in blocks of the language sh or console"
  for host in "${!shells[@]}"; do type_on "$host" wait; done
}

# print_sections DOCUMENT FIRST [NEXT]: the part of a document from the heading FIRST up to the heading NEXT, or to its
# end.
print_sections() {
  awk -v first="$2" -v following="${3:-}" '
    /^#+ / { heading = substr($0, index($0, " ") + 1) }
    heading == first { isInside = 1 }
    following != "" && heading == following { exit }
    isInside' "$1"
}

# for_each_host WORKERS: copies a document, with a line for each host that `all$`, `workers$` or `alpha,beta$` names.
# Hosts launch at the same time, so they do that in the background, and then wait.
for_each_host() {
  awk -v all="${hosts[*]:?}" -v workers="$1" '
    !/^(all|workers|[a-z]+,[a-z,]+)\$ / { print; next }
    {
      count = split($1 == "all$" ? all : $1 == "workers$" ? workers : substr($1, 1, length($1) - 1), names, /[ ,]/)
      launches = $NF == "--launch"
      for (i = 1; i <= count; i++) print names[i] substr($0, length($1)) (launches ? " &" : "")
      for (i = 1; launches && i <= count; i++) print names[i] "$ wait"
    }'
}

# The file descriptors for the input of the shells, by host.
declare -A shells=()

start_shell() {
  local host=$1 input=$work/$1.input descriptor
  mkfifo "$input"
  exec_on "$host" bash <"$input" >"$work/$host.txt" 2>&1 &
  needed+=("$host=$!")
  exec {descriptor}>"$input"
  shells[$host]=$descriptor
  # `wait` without arguments always returns 0, and with several only the status of the last process.
  cat >&"${shells[$host]}" <<'END'
background=()
wait() {
  local process status=0
  [ $# -eq 0 ] || { builtin wait "$@"; return; }
  for process in "${background[@]}"; do builtin wait "$process" || status=$?; done
  background=()
  return $status
}
END
}

# type_on HOST COMMAND: types a command, and waits until it has ended.
type_on() {
  local host=$1 command=$2 status=$work/$1.status
  [ -n "${shells[$host]:-}" ] || start_shell "$host"
  rm -f "$status"
  {
    # Without /dev/null, the command could read the next commands as its input.
    printf '{\n%s\n} </dev/null\necho $? >%q\n' "$command" "$status"
    [[ $command != *'&' ]] || echo 'background+=($!)'
  } >&"${shells[$host]}"
  wait_until 600 "'$command' on $host ends" test -s "$status"
  [ "$(<"$status")" = 0 ] || fail_with "$host" "'$command' on $host should end with status 0, not $(<"$status")"
}

# rejects LANGUAGE LINE: checks that a document fails whose only block has this language and line.
rejects() {
  printf '%s\n' '```'"$1" "$2" '```' >"$work/sample.md"
  rm -f "$work"/*.input
  ! (TEST_FAILURES="" type_document "$work/sample.md") 2>/dev/null || fail "a document with '$2' should fail"
}
