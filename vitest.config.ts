import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitest/config'
import { isFull } from './test/support/test-mode.ts'

/**
 * Every test process, peer and worker loads the program, which takes half the processor time with a compile cache. They all
 * inherit this variable.
 */
process.env['NODE_COMPILE_CACHE'] ??= fileURLToPath(new URL('node_modules/.cache/compiled', import.meta.url))

/** Archives of the packages that tests send stay out of the user's cache. */
process.env['XDG_CACHE_HOME'] ??= fileURLToPath(new URL('node_modules/.cache', import.meta.url))

/** No test finds a mesh that the user has joined. */
process.env['SHOAL_HOME'] = fileURLToPath(new URL('node_modules/.cache/home', import.meta.url))

/** No test multicasts on this machine's network. The test of mDNS turns it on in network namespaces of its own. */
process.env['SHOAL_NO_MDNS'] = '1'

/** Short enough to notice a hang, and long enough for an overloaded machine. */
const UNIT_TEST_MS = 60_000

/** Longest one end-to-end or chaos test may take; each has its own, tighter deadlines inside. */
const SLOW_TEST_MS = 240_000

/**
 * Tests spend much of their time waiting, so three files leave two cores idle for a fifth of `npm test`. The full run has
 * larger clusters, which would miss their deadlines beside a fourth file.
 */
const FILES_AT_ONCE = isFull ? 3 : 4

interface Project {
  name: string
  include: string[]
  exclude?: string[]
  globalSetup?: string
  testTimeout: number
  /** @default FILES_AT_ONCE */
  maxWorkers?: number
}

function project({ name, testTimeout, maxWorkers = FILES_AT_ONCE, ...options }: Project) {
  return {
    test: {
      name,
      testTimeout,
      hookTimeout: testTimeout,
      expect: { poll: { timeout: UNIT_TEST_MS / 2 } },
      pool: 'forks' as const,
      // Files share processes, so what they load is loaded once.
      isolate: false,
      maxWorkers,
      // Function.prototype.toString must be what Node itself sees: closures are captured from it.
      experimental: { viteModuleRunner: false, nodeLoader: false },
      setupFiles: ['bin/quick-imports.js', 'test/support/setup.ts'],
      ...options,
    },
  }
}

const UNIT = 'test/unit/**/*.test.ts'
/** Unit tests that use real threads, timers and sockets. */
const NODE = 'test/unit/{node,net,web/server}/**/*.test.ts'

/** The most expensive unit tests, which `npm test` leaves to `npm run test:full` and `.ci/run`. */
const SLOW = [
  'closure/own-modules',
  'closure/whole-programs',
  'dht/health/replica-faults',
  'dht/repair/repair-mutants',
  'dht/transfer/pipeline',
  'net/circuit-relay',
  'node/executor/pool/workers',
  'node/invitations/invitations',
  'node/jobs/queries',
  'node/runs/run-output',
  'rdd/engine/fast-paths',
  'rdd/engine/text-sort',
  'rdd/io/remote/s3',
  'sql/api/row-round-trip',
  'sql/api/row-types',
  'sql/api/stored-results',
  'sql/delta/deltalake-reading',
  'sql/execution/larger-than-memory',
  'sql/optimizer/subqueries',
  'sql/planner/plans',
  'sql/planner/windows',
  'sql/random-selects',
  'sql/sources/small-files',
  'sql/sources/values',
  'sql/tpch',
  'sql/workbooks',
].map(name => `test/unit/${name}.test.ts`)

/** The end-to-end files of `npm test`, by base name. `npm run test:full` and `.ci/run` run them all. */
const QUICK_E2E = ['cli', 'compatibility', 'examples', 'from-spark', 'jobs', 'mesh', 'readme'].map(
  name => `test/e2e/**/${name}.test.ts`,
)

export default defineConfig({
  test: {
    projects: [
      project({
        name: 'unit',
        include: [UNIT, 'test/types/**/*.test.ts'],
        exclude: [NODE, ...SLOW],
        testTimeout: UNIT_TEST_MS,
      }),
      project({ name: 'node', include: [NODE], exclude: SLOW, testTimeout: UNIT_TEST_MS }),
      project({ name: 'slow', include: SLOW, testTimeout: UNIT_TEST_MS }),
      project({
        name: 'sim',
        include: ['test/sim/**/*.test.ts'],
        exclude: isFull ? [] : ['test/sim/mesh/mesh-mutants.test.ts'],
        testTimeout: SLOW_TEST_MS,
      }),
      project({
        name: 'e2e',
        include: isFull ? ['test/e2e/**/*.test.ts'] : QUICK_E2E,
        globalSetup: 'test/support/cluster/shared-cluster-setup.ts',
        testTimeout: SLOW_TEST_MS,
      }),
      project({
        name: 'chaos',
        include: ['test/chaos/**/*.test.ts'],
        testTimeout: 30 * 60_000,
        maxWorkers: 1,
      }),
    ],
  },
})
