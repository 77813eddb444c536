#!/bin/sh
# epochs.sh COUNT: each epoch rewrites ck/model, and replaces the previous epoch-* file. Versions are the uptime.
mkdir -p ck || exit
previous=none
for _ in $(seq "$1"); do
  read -r version _ </proc/uptime
  echo "$version" >next && mv next ck/model && echo "$version" >next && mv next "epoch-$version" || exit
  rm -f "epoch-$previous"
  previous=$version
  sleep 1
done
