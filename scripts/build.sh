# The one build configuration of the scripts: static, without machine paths and without debug
# information. All scripts share it, so the libraries are compiled once. Source this file.
export CGO_ENABLED=0
case $(go env GOFLAGS) in
*-dwarf=false*) ;; # a calling script has set the flags
*) GOFLAGS="-trimpath -gcflags=all=-dwarf=false -ldflags=-w $(go env GOFLAGS)" && export GOFLAGS ;;
esac
