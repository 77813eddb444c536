# The configuration of scripts/site.
site_name: GPUlayer
site_description: A peer-to-peer job runner for GPU machines
docs_dir: ../../docs
site_dir: ../../build/site
use_directory_urls: false
hooks: [pages.py, links.py]
plugins:
  - search:
      separator: '[^\w.-]+'  # Names such as gpl-run, --time-limit and gpl.toml are single words.

theme:
  name: material
  custom_dir: theme
  font: false  # The default fonts are on another host.
  features: [navigation.tabs]
extra:
  generator: false

# Paths start at the root of the repository. Workloads come before frameworks.
nav:
  - Guide:
      - Overview: README.md
      - docs/workstation.md
      - docs/servers.md
      - docs/lab.md
      - docs/concepts.md
      - docs/comparison.md
      - docs/benchmarks.md
      - CHANGELOG.md
  - Workloads:
      - docs/training.md
      - docs/inference.md
      - docs/rendering.md
      - docs/simulation.md
      - docs/data-processing.md
      - docs/examples/README.md
  - Jobs:
      - docs/jobs.md
      - docs/environments.md
      - docs/gpus.md
      - docs/python.md
      - docs/services.md
      - docs/slurm.md
      - docs/agents.md
      - docs/troubleshooting.md
  - Clusters:
      - docs/installing.md
      - docs/operating.md
      - docs/upgrading.md
      - docs/pools.md
      - docs/failures.md
      - docs/security.md
  - Man pages: man  # pages.py replaces this with the list of pages.
  - Internals:
      - Overview: docs/internals/README.md
      - CONTRIBUTING.md
      - docs/internals/raft.md
      - docs/internals/storage.md
      - docs/internals/scheduler.md
      - docs/internals/peer.md
      - docs/internals/keeper.md
      - docs/internals/private-queue.md
      - docs/internals/importing.md
      - docs/internals/helper.md
      - docs/internals/leases.md
      - docs/internals/networking.md
      - docs/internals/encryption.md
      - docs/internals/members.md
      - docs/internals/variables.md
      - docs/internals/files.md
      - docs/internals/withheld.md
      - docs/internals/projects.md
      - docs/internals/results.md
      - docs/internals/deleting.md
      - docs/internals/python.md
      - docs/internals/grids.md
      - docs/internals/gangs.md
      - docs/internals/batch-scripts.md
      - docs/internals/services.md
      - docs/internals/sessions.md
      - docs/internals/pools.md
      - docs/internals/terminal.md
      - docs/internals/web.md
      - docs/internals/measurements.md
      - docs/internals/platforms.md
      - docs/internals/testing.md
      - docs/internals/changing-formats.md
      - docs/internals/terms.md
