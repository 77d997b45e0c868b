/**
 * Runs the notebooks of examples/lecture on five peers of its own, checks what their text claims, and saves their outputs.
 * `node scripts/lecture.ts 1 3` runs two of them.
 */
import { Argument, Command } from 'commander'
import { humanMs } from '../src/base/units.ts'
import { BenchMesh, stopAll } from './bench/bench-mesh.ts'
import { brokenClaims, CLAIMS } from './lecture/claims.ts'
import { KernelClient } from './lecture/kernel-client.ts'
import { writeNotebook, type Notebook } from './lecture/notebook-file.ts'
import {
  linkModules,
  localEnvironment,
  notebookPath,
  runInKernel,
  runInNbconvert,
} from './lecture/run-notebook.ts'
import { withoutSolutions } from './lecture/solutions.ts'

const all = Object.keys(CLAIMS)
const program = new Command('node scripts/lecture.ts')
  .addArgument(
    new Argument('[notebooks...]', 'all when none is named').choices(all.map(name => name.charAt(0))),
  )
  .option('--check', 'save nothing, and skip the claims that depend on timing')
  .option('--nbconvert', 'let `jupyter nbconvert --execute` run them')
  .parse()
const { check, nbconvert } = program.opts<{ check?: true; nbconvert?: true }>()
const chosen = all.filter(name => program.args.length === 0 || program.args.includes(name.charAt(0)))

for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => void stopAll().finally(() => process.exit(130)))

await using peers = await BenchMesh.start({ peers: 5, workers: 1 })
await linkModules(peers.directory)
for (const name of chosen) {
  const startMs = performance.now()
  const notebook = await run(name, peers.directory)
  const broken = brokenClaims(name, notebook, { isSaved: check !== true })
  console.log(
    broken.length > 0
      ? broken.join('\n\n')
      : `${name}: all claims hold (${humanMs(performance.now() - startMs)})`,
  )
  if (broken.length > 0) process.exitCode = 1
  else if (check !== true)
    await writeNotebook(notebookPath(name), withoutSolutions(notebook), peers.directory)
}

async function run(name: string, folder: string): Promise<Notebook> {
  if (nbconvert === true) return await runInNbconvert(name, folder)
  await using kernel = await KernelClient.start({ cwd: folder, env: localEnvironment() })
  return await runInKernel(name, kernel)
}
