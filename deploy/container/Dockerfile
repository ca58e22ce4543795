# A node in a container: docker build -f deploy/container/Dockerfile -t tandem .
# Run "make build" first. The binary is static and has no dependencies.
FROM scratch
COPY bin/tandem /tandem
USER 10000:10000
VOLUME /data
ENTRYPOINT ["/tandem"]
CMD ["serve", "--config", "/data/tandem.toml"]
