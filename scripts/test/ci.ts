/** The parts of `.ci/run` that run a subset of the slow tests and of the chaos scenarios. */
import { Command } from 'commander'
import { costOf, readCostTable } from './cost-table.ts'
import { headCommit, objectIds } from './git.ts'
import { selectFiles } from './select-files.ts'
import { leaderScenario, rotationOffset, runStep, type Step } from './steps.ts'

/** Three files run at once, so they take a third of this time. */
const BUDGET_SECONDS = 3_000

const CORE = [
  'test/e2e/releases/compatibility.slow.test.ts',
  'test/e2e/releases/rolling-upgrade.slow.test.ts',
  'test/e2e/releases/package.slow.test.ts',
  'test/unit/sql/random-selects.slow.test.ts',
  'test/unit/sql/api/round-trips.slow.test.ts',
]

/** Prints the selection for the present commit, and returns the step that runs it. */
function selectedStep(): Step {
  const commit = headCommit()
  const table = readCostTable()
  const selection = selectFiles({
    commit,
    ids: objectIds(commit),
    table,
    core: CORE,
    budgetSeconds: BUDGET_SECONDS,
  })
  for (const [reason, files] of Object.entries(selection)) {
    const seconds = files.reduce((sum, file) => sum + costOf(table, file), 0)
    console.log(`${reason}: ${files.length} files, ${seconds} s`)
    for (const file of files) console.log(`  ${reason} ${file} (${costOf(table, file)} s)`)
  }
  const env = { SHOAL_ROTATION: rotationOffset() }
  console.log(`variants: SHOAL_ROTATION=${env.SHOAL_ROTATION}`)
  const files = [...selection.core, ...selection.changed, ...selection.mirrored, ...selection.rotated]
  return { name: 'slow', command: ['vitest', 'run', '--project', 'slow'], env, files }
}

const program = new Command('npm run test:ci --')
  .option('--list', 'print the selected and deferred files, and run nothing')
  .option('--chaos', "run the leader's chaos scenario instead")
  .parse()
const { list, chaos } = program.opts<{ list?: true; chaos?: true }>()
const step = chaos === true ? leaderScenario() : selectedStep()
if (list !== true && !(await runStep(step))) process.exitCode = 1
