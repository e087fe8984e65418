# shellcheck shell=bash
# New Debian systems in directories, with this host's settings for the network. Sourced after common.sh.

: "${work:?}"
# What `on` mounts read-only, in pairs: a directory of this host, and its path on the new system.
mounts=()
search_path=/usr/sbin:/usr/bin:/sbin:/bin

# make_system RELEASE PACKAGE,...: installs it in $work/RELEASE.
make_system() {
  local system=$work/$1 file
  install_debian "$system" "$1" "ca-certificates${2:+,$2}"
  for file in /etc/{hosts,resolv.conf,pip.conf,ssl/certs/ca-certificates.crt}; do
    [ ! -e "$file" ] || cp --remove-destination "$file" "$system$file"
  done
  apt-config dump | sed -En '/^Acquire::(https?::|Check-)/p' >"$system/etc/apt/apt.conf.d/host"
}

# share_directories PATH...: `on` will mount those that are local directories, at the same paths.
share_directories() {
  local path
  for path in "${@#file://}"; do
    if [[ $path == /* ]] && [ -d "$path" ]; then mounts+=("$path" "$path"); fi
  done
}

# pip may be set to look for packages in local directories.
share_pip_directories() {
  local paths
  read -ra paths <<<"${PIP_FIND_LINKS:-} $(sed -n 's/^find-links *= *//p' /etc/pip.conf 2>/dev/null || true)"
  share_directories "${paths[@]}"
}

# share_git_settings RELEASE: git may be set to use a proxy, or to fetch from mirrors, which may be local directories.
share_git_settings() {
  local key value
  # Outside of a repository, git reads only the settings of the system and the user.
  while read -r key value; do
    git config --file "$work/$1/etc/gitconfig" --add "$key" "$value"
    if [[ $key =~ ^url\.(.*)\.insteadof$ ]]; then share_directories "${BASH_REMATCH[1]}"; fi
  done < <(git -C / config --get-regexp '^(url\..*\.insteadof|http\.proxy)$')
}

# enter SYSTEM COMMANDS [DIRECTORY PATH]...: what `on` does in its own namespaces.
enter() {
  local system=$1 commands=$2
  shift 2
  mount -t proc none "$system/proc"
  mount --rbind /dev "$system/dev"
  mount --rbind /sys "$system/sys"
  while [ $# -gt 0 ]; do
    mount --mkdir --bind --read-only "$1" "$system$2"
    shift 2
  done
  # This shell stays as process 1, and collects the processes that lose their parents.
  chroot "$system" bash -e -o pipefail -c "cd; $commands" || exit
  exit 0
}

# on RELEASE COMMANDS: types commands in a new home directory. Their processes and mounts end with them, and their
# output is in $work/RELEASE.txt. They get this host's variables, such as PIP_INDEX_URL, but not those that name its
# files.
on() {
  local home
  home=$(mktemp -d "$work/$1/home/XXXXXX")
  (
    unset "${!BYZSGD_@}" VIRTUAL_ENV PYTHONPATH LD_LIBRARY_PATH TMPDIR
    PATH=$search_path HOME=/home/${home##*/} LC_ALL=C.UTF-8 exec unshare --mount --pid --fork --kill-child \
      bash -e -c "$(declare -f enter); enter \"\$@\"" enter "$work/$1" "$2" "${mounts[@]}"
  ) >"$work/$1.txt" 2>&1 </dev/null || fail_with "$1" "these commands should succeed on Debian $1: $2" 40
}
