name: Set up sibcheck
description: Installs sibcheck from a release of this repository, and adds it to PATH.
inputs:
  version:
    description: The tag of the release. By default, the one by which this action is named.
  archive:
    description: The path of an archive to install instead, with its .sha256 file beside it.
  token:
    description: A token that may read the release.
    default: ${{ github.token }}
runs:
  using: composite
  steps:
    - shell: bash
      env:
        ARCHIVE: ${{ inputs.archive }}
        GH_REPO: ${{ github.action_repository }}
        GH_TOKEN: ${{ inputs.token }}
        TAG: ${{ inputs.version || github.action_ref }}
      run: |
        folder=$(mktemp -d "$RUNNER_TEMP/sibcheck.XXXXXX")
        if [[ -z $ARCHIVE ]]; then
          name=sibcheck-${TAG#v}-$(uname -s | tr '[:upper:]' '[:lower:]')-$(uname -m).tar.gz
          if ! gh release download "$TAG" --pattern "$name*" --dir "$folder"; then
            echo "::error::failed to download $name with gh; set the input 'version' to a release's tag, or 'archive' to a file"
            exit 1
          fi
          ARCHIVE=$folder/$name
        fi
        "$GITHUB_ACTION_PATH/packaging/unpack" "$ARCHIVE" "$folder"
        echo "$folder" >>"$GITHUB_PATH"
