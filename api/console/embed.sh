#!/bin/sh
# Prints the source of the function that page_files.h declares, for the files given as arguments.
set -eu

echo '#include "api/console/page_files.h"'
echo 'std::vector<rasputin::api::PageFile> rasputin::api::PageFiles() { return {'
for file in "$@"; do
  echo "{\"${file##*/}\", {\"\""
  od -An -v -tx1 "$file" | sed 's/ /\\x/g; s/.*/"&"/'
  echo ", $(wc -c <"$file")}},"
done
echo '}; }'
