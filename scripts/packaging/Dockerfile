# An image with the wheel and Python, which runs as the user 10001:
#
#   scripts/package
#   docker build --tag byzsgd --file scripts/packaging/Dockerfile --build-arg PACKAGES="torch pandas" packages
#   docker run --rm byzsgd launch topologies/mnist.yaml
#
# PACKAGES are arguments of `pip install`, and DEBIAN_PACKAGES those of `apt-get install`, such as python3-torch.
# Documentation/hosts.md#kubernetes uses the image. Tests/Integration/kubernetes/run builds it, and trains in it.
ARG BASE=debian:12-slim
FROM $BASE
ARG DEBIAN_PACKAGES=""
RUN apt-get update \
  && DEBIAN_FRONTEND=noninteractive apt-get install --yes --no-install-recommends \
    ca-certificates python3 python3-venv $DEBIAN_PACKAGES \
  && apt-get clean && rm -r /var/lib/apt/lists/* \
  && useradd --uid 10001 --create-home byzsgd \
  && python3 -m venv --system-site-packages /opt/byzsgd
ENV PATH=/opt/byzsgd/bin:$PATH
ARG PACKAGES=""
# A release has a wheel for each architecture.
COPY byzsgd-*.whl /tmp/
RUN pip install --no-cache-dir /tmp/byzsgd-*_"$(uname -m)".whl $PACKAGES && rm /tmp/byzsgd-*.whl \
  && ln -s /opt/byzsgd/lib/python3*/site-packages/byzsgd/_program /usr/share/byzsgd
USER 10001:10001
WORKDIR /home/byzsgd
ENTRYPOINT ["byzsgd"]
