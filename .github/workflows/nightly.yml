name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
    inputs:
      seed:
        description: The seed of a run to repeat. A new one is drawn by default.
        required: false

permissions:
  contents: read

env:
  CAIRN_SHARE: "1"

jobs:
  random:
    strategy:
      fail-fast: false
      matrix:
        command:
          - npm test
          - .ci/delay-archive && npm test -- --phase=processes
          - npm run sim -- --seeds 5000 --seed "$CAIRN_SEED"
          - npx bun test/simulation/archive/main.ts --seeds 10000 --seed "$CAIRN_SEED"
          - npx bun test/simulation/sharing/main.ts --seeds 2000 --seed "$CAIRN_SEED"
          - npx bun test/simulation/witness/main.ts --seeds 2000 --seed "$CAIRN_SEED"
          - npm run sim:managed -- --seeds 5000 --seed "$CAIRN_SEED"
          - npm run sim:lifecycle -- --seeds 10000 --seed "$CAIRN_SEED"
          - npm run sim:disk -- --seeds 10000 --seed "$CAIRN_SEED"
          - npx bun test/simulation/enumeration/main.ts --focus single --deeper 2
          - npx bun test/simulation/enumeration/main.ts --focus cluster --deeper 1
          - CAIRN_SEEDS=5000 npx bun test ./test/simulation/scenarios/member-crash.test.ts
          - RAFT_SEEDS=10000 RAFT_STEPS=30000 npx bun test ./src/raft/random-cluster.test.ts
          # The mutants use fixed seeds, because a survivor should point to a change and not to bad luck.
          - npx bun test/simulation/mutants/main.ts
          - npx bun test/simulation/mutants/main.ts --guards
          - npx bun test/simulation/mutants/main.ts --archive
          - npx bun test/simulation/mutants/main.ts --sharing
          - npx bun test/simulation/mutants/main.ts --witness
          - npx bun test/simulation/mutants/main.ts --managed
          - npx bun test/simulation/mutants/main.ts --lifecycle
          - npx bun test/simulation/mutants/main.ts --disk
          - npx bun test/simulation/mutants/main.ts --plan
          - CAIRN_SEED=1 npx bun src/raft/testing/mutants.ts
          - npm run fuzz -- --seconds 1800
          - npm run kill-loop -- --rounds 200 --seed "$CAIRN_SEED"
          - npx bun test/soak/cluster-faults.ts --minutes 30 --seed "$CAIRN_SEED"
          - npx bun test/soak/cluster-faults.ts --witness --late-requests --minutes 30 --round-seconds 180 --seed "$CAIRN_SEED"
          - npx bun test/soak/archive/shared-bucket.ts 60
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: node:26-bookworm
      options: --init --privileged
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - name: Choose the seed
        env:
          SEED: ${{ inputs.seed }}
        run: echo "CAIRN_SEED=${SEED:-$((RANDOM * 32768 + RANDOM))}" | tee -a "$GITHUB_ENV" "$GITHUB_STEP_SUMMARY"
      - run: node build/setup.mjs && npm run fetch-reference && npm run build
      - uses: mamba-org/setup-micromamba@v2
        if: contains(matrix.command, 'shared-bucket')
      - name: Install MinIO
        if: contains(matrix.command, 'shared-bucket')
        run: |
          micromamba create -y -q -p "$RUNNER_TEMP/minio" -c conda-forge minio-server
          echo "$RUNNER_TEMP/minio/bin" >>"$GITHUB_PATH"
      - run: ${{ matrix.command }}
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: member-logs-${{ strategy.job-index }}
          path: .test-logs
          include-hidden-files: true
