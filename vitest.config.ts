import { relative } from 'node:path'
import { fileURLToPath } from 'node:url'
import { defineConfig } from 'vitest/config'
import { BaseSequencer, type TestSpecification } from 'vitest/node'
import { costOf, isSlow, readCostTable } from './scripts/test/cost-table.ts'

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

const SLOW = 'test/**/*.slow.test.ts'
const CHAOS = 'test/**/*.chaos.test.ts'

interface Project {
  name: string
  include: string[]
  exclude?: string[]
  /** How many files run at once. Tests wait much of the time, so two files would leave two cores idle. */
  maxWorkers: number
  /** Only ends a hang: tests have their own, tighter deadlines inside. */
  testTimeout?: number
}

function project({ testTimeout = 240_000, ...options }: Project) {
  return {
    test: {
      testTimeout,
      hookTimeout: testTimeout,
      expect: { poll: { timeout: 30_000 } },
      pool: 'forks' as const,
      // The `shoal` command hides these too.
      execArgv: ['--disable-warning=ExperimentalWarning'],
      // Files share processes, so what they load is loaded once.
      isolate: false,
      // Function.prototype.toString must be what Node itself sees: closures are captured from it.
      experimental: { viteModuleRunner: false, nodeLoader: false },
      globalSetup: 'test/support/cluster/shared-cluster-setup.ts',
      setupFiles: ['bin/quick-imports.js', 'test/support/setup.ts'],
      ...options,
    },
  }
}

/** A long file that started last would leave the other test processes idle. */
class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const table = readCostTable()
    const cost = ({ moduleId }: TestSpecification): number =>
      isSlow(moduleId) ? costOf(table, relative(this.ctx.config.root, moduleId)) : 0
    return (await super.sort(files)).toSorted((a, b) => cost(b) - cost(a))
  }
}

// A file's name alone decides when it runs.
export default defineConfig({
  test: {
    sequence: { sequencer: LongestFirst },
    projects: [
      project({ name: 'quick', include: ['test/**/*.test.ts'], exclude: [SLOW, CHAOS], maxWorkers: 3 }),
      project({ name: 'slow', include: [SLOW], maxWorkers: 3 }),
      project({ name: 'chaos', include: [CHAOS], maxWorkers: 1, testTimeout: 30 * 60_000 }),
    ],
  },
})
