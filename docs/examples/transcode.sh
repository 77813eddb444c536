#!/bin/sh
# transcode.sh FILE: scales a video to 360 lines and writes it as H.264 to out/.
set -eu

case ${GPL_GPUS-} in
  cuda:*) encoder=h264_nvenc ;;
  mps:*) encoder=h264_videotoolbox ;;
  *) encoder=libx264 ;;
esac
# Some cards, such as the A100, have no video encoder, and some builds of ffmpeg cannot use it.
if ! ffmpeg -nostdin -v quiet -f lavfi -i color=size=640x360 -frames:v 1 -c:v "$encoder" -f null -; then
  echo "$encoder does not work here; encoding on the CPU" >&2
  encoder=libx264
fi

mkdir -p out
name=$(basename "$1")
ffmpeg -nostdin -v error -y -i "$1" -vf scale=-2:360 -pix_fmt yuv420p -c:v "$encoder" "out/${name%.*}.mp4"
echo "encoded $1 with $encoder"
