# The static binary, its configuration, certificate authorities and empty folders for its volumes;
# nothing else, and no base image. scripts/image builds dist/grove before, makes the folders, and copies
# the machine's authorities to scripts/compose/image/etc/ssl/certs/ca-certificates.crt.
FROM scratch
ARG VERSION
LABEL org.opencontainers.image.title="Grove" org.opencontainers.image.version="$VERSION"
COPY --chown=65532:65532 scripts/compose/image /
COPY --chown=65532:65532 dist/grove /grove
USER 65532:65532
EXPOSE 8200 8201
VOLUME /data
HEALTHCHECK --interval=5s --timeout=4s --start-period=60s --retries=2 CMD ["/grove", "status", "-health", "-address=http://127.0.0.1:8200"]
ENTRYPOINT ["/grove"]
CMD ["server", "-config=/etc/grove"]
