/** The parts of `.ci/run` that run a subset of the slow tests and of the chaos scenarios. */
import { Command } from 'commander'
import { CORE, sharesOf } from './ci-budget.ts'
import { costOf, readCostTable } from './cost-table.ts'
import { headCommit, latestCodeChange, objectIds } from './git.ts'
import { GROUPS, selectFiles } from './select-files.ts'
import { leaderScenario, rotationOffset, runStep, type Step } from './steps.ts'

/** Prints the selection for the present commit, and returns the step that runs it. */
function selectedStep(): Step {
  const commit = headCommit()
  const table = readCostTable()
  const selection = selectFiles({
    commit,
    commitPaths: latestCodeChange(),
    ids: objectIds(commit),
    table,
    core: CORE,
    shareSeconds: sharesOf(table),
  })
  for (const [reason, files] of Object.entries(selection)) {
    const seconds = files.reduce((sum, file) => sum + costOf(table, file), 0)
    console.log(`${reason}: ${files.length} files, ${seconds} s`)
    for (const file of files) console.log(`  ${reason} ${file} (${costOf(table, file)} s)`)
  }
  const env = { SHOAL_ROTATION: rotationOffset() }
  console.log(`variants: SHOAL_ROTATION=${env.SHOAL_ROTATION}`)
  const files = GROUPS.flatMap(group => selection[group])
  return { name: 'slow', command: ['vitest', 'run', '--project', 'slow'], env, files }
}

const program = new Command('npm run test:ci --')
  .option('--list', 'print the selected and deferred files, and run nothing')
  .option('--chaos', "run the leader's chaos scenario instead")
  .parse()
const { list, chaos } = program.opts<{ list?: true; chaos?: true }>()
const step = chaos === true ? leaderScenario() : selectedStep()
if (list !== true && !(await runStep(step))) process.exitCode = 1
