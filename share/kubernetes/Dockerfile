# The image for `gpl pool add kubernetes --gpl-image`. The build context is a directory with the static gpl binary.
# A pool's init container runs cp from this image.
FROM busybox:stable
COPY gpl /usr/local/bin/gpl
USER 65534:65534
ENTRYPOINT ["/usr/local/bin/gpl"]
