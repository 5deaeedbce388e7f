# The tool and kubectl, for any user id and a read-only root. The context is the built tool: a checkout after `npm ci`, or
# the directory of the installed package.
#
#   docker build --platform linux/amd64 --file deploy/Dockerfile --tag <image> .
#
# Give the platform of the nodes, because Docker otherwise builds for this machine.
# Another base needs a shell, npm and Node 20.19 or newer, and either kubectl or apt-get.
ARG BASE=node:26-trixie-slim
FROM ${BASE}

RUN command -v kubectl || \
    { apt-get update && apt-get install --yes --no-install-recommends kubectl && rm -rf /var/lib/apt/lists/*; }

WORKDIR /opt/raft-inspector
# The native modules are installed again, because those of the context may be for another system.
COPY package.json ./
RUN npm pkg delete devDependencies scripts && \
    npm install --ignore-scripts --no-audit --no-fund && \
    npm cache clean --force
COPY LICENSE oclif.manifest.json ./
COPY bin bin
COPY dist dist
RUN chmod -R a+rX . && mkdir -p /usr/local/bin && ln -s /opt/raft-inspector/bin/run.js /usr/local/bin/raft-inspector

ENV HOME=/tmp
WORKDIR /tmp
USER 65532:65532
ENTRYPOINT ["raft-inspector"]
