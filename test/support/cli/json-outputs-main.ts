import { mkdir, writeFile } from 'node:fs/promises'
import { program } from '../../../src/cli/main.ts'
import { reportError } from '../../../src/cli/terminal/error-report.ts'
import { connect } from '../../../src/index.ts'

/**
 * What commands print with `--json`, and their exit codes. Run in the folder of a mesh of three peers, it uses each command that
 * leaves the mesh as it is, on files and jobs of its own, and prints one thing a line:
 *
 *     shoal fs ls: [].sizeBytes: number
 *     shoal fs test: exit 1
 *
 * All in one process: fifty would load the program fifty times.
 */

const JOB = `export default (mesh, [pauseMs]) => mesh.parallelize(['a', 'b', 'a'], 2)
  .mapAsync(word => new Promise(done => setTimeout(done, Number(pauseMs), word)))
  .map(word => [word, 1]).reduceByKey((a, b) => a + b)`

/** Fields that are there or not by chance, or only after a while. The types of the library have them. */
const SOMETIMES =
  /\b(audit|candidacy|changes|followers|heardLeaderAgoMs|links|oldestAgeMs|pairs|scrubOldestMs|statement|title|votedFor)\b/

const lines = new Set<string>()

/** @param name the command, without what its user chose. @returns what it printed */
async function run(name: string, ...args: string[]): Promise<Record<string, unknown>> {
  const printed: string[] = []
  const write = process.stdout.write.bind(process.stdout)
  process.stdout.write = text => printed.push(String(text)) > 0
  let failure: unknown
  try {
    await program().parseAsync([...name.split(' '), '--json', ...args], { from: 'user' })
  } catch (error) {
    failure = error
  } finally {
    process.stdout.write = write
  }
  const code = failure === undefined ? (process.exitCode ?? 0) : reportError(failure, { json: true })
  process.exitCode = 0
  lines.add(`shoal ${name}: exit ${code}`)
  const text = printed.join('')
  if (text === '') return {}
  const value = JSON.parse(text) as Record<string, unknown>
  note(`shoal ${name}: `, value)
  return value
}

function note(path: string, value: unknown): void {
  if (Array.isArray(value)) for (const each of value) note(`${path}[]`, each)
  else if (typeof value === 'object' && value !== null)
    for (const [name, each] of Object.entries(value))
      note(path.endsWith(' ') ? path + name : `${path}.${name}`, each)
  else lines.add(`${path}: ${value === null ? 'null' : typeof value}`)
}

async function useFiles(): Promise<void> {
  await mkdir('outputs/folder', { recursive: true })
  await writeFile('outputs/a.txt', 'one\ntwo\n')
  await writeFile('outputs/folder/b.txt', 'three\n')
  await run('fs put', '--parents', 'outputs/a.txt', '/outputs/a.txt')
  await run('fs put', 'outputs/folder', '/outputs')
  await run('fs append', 'outputs/a.txt', '/outputs/a.txt')
  await run('fs get', '/outputs/a.txt', 'outputs/copy.txt')
  await run('fs getmerge', '/outputs/folder', 'outputs/merged.txt')
  await run('fs mkdir', '/outputs/made')
  await run('fs cp', '/outputs/a.txt', '/outputs/made')
  await run('fs mv', '/outputs/made/a.txt', '/outputs/made/c.txt')
  await run('fs cp', '/outputs/a.txt', '/outputs/made/d.txt')
  await run('fs concat', '/outputs/made/c.txt', '/outputs/made/d.txt')
  await run('fs truncate', '--skip-trash', '4', '/outputs/made/c.txt')
  await run('fs ls', '/outputs')
  await run(
    'fs find',
    '/outputs',
    '-name',
    '*.txt',
    '-iname',
    'B*',
    '-type',
    'f',
    '-size',
    '-1k',
    '-newer',
    '/',
    '-print',
  )
  await run('fs stat', '/outputs/a.txt')
  await run('fs du', '/outputs')
  await run('fs count', '/outputs')
  await run('fs locate', '/outputs/a.txt')
  await run('fs checksum', '/outputs/a.txt')
  await run('fs test', '-e', '/outputs/a.txt')
  await run('fs test', '-e', '/outputs/none')
  await run('fs stat', '/outputs/none')
  await run('fs setrep', '2', '/outputs/made/c.txt')
  await run('fs chmod', '640', '/outputs/a.txt')
  await run('fs chown', 'ann:crew', '/outputs/a.txt')
  await run('fs touch', '/outputs/a.txt')
  await run('fs quota', '/outputs', '--names', '100', '--bytes', '1g')
  await run('fs snapshot create', '/outputs', 'first')
  await run('fs snapshot list', '/outputs')
  await run('fs snapshot rename', '/outputs', 'first', 'second')
  await run('fs snapshot delete', '/outputs', 'second')
  await run('fs df')
  await run('fs fsck', '/outputs')
  await run('fs verify', '/outputs/a.txt')
  for (const copies of ['1', '2']) {
    await run('fs put', '--replication', copies, 'outputs/a.txt', `/outputs/${copies}.txt`)
    const { partitions } = await run('fs locate', `/outputs/${copies}.txt`)
    const [{ holders }] = partitions as [{ holders: [string] }]
    await run('plan', '--if-peer-dies', holders[0])
  }
  await run('fs rm', '/outputs/a.txt')
  await run('fs trash')
  await run('fs undelete', '/outputs/a.txt')
  await run('fs rm', '-r', '--skip-trash', '/outputs')
}

async function useJobs(): Promise<void> {
  await writeFile('outputs/job.mjs', JOB)
  const { jobId } = await run('run --detach', 'outputs/job.mjs', '0')
  await run('job result', String(jobId), '--keep')
  await run('job', String(jobId))
  const { jobId: saving } = await run('run --detach', '--save', '/outputs-saved', 'outputs/job.mjs', '0')
  await run('job result', String(saving))
  const { jobId: slow } = await run('run --detach', 'outputs/job.mjs', '600000')
  await run('cancel', String(slow))
  await run('job result', String(slow))
  await using mesh = await connect()
  // Only a query has `query` among its fields, only a small one `small`, and only a partitioned save has `merge`.
  await mesh.fs.put('/outputs.csv', 'a\n1\n')
  for (const shortPath of [false, true])
    await mesh.sql("SELECT a FROM '/outputs.csv'", { tuning: { shortPath } }).collect()
  // This reports the small query at once.
  await mesh.jobs()
  const partitioned = await mesh
    .parallelize([{ a: 1, b: 2 }], 1)
    .detached()
    .saveAsJsonLines('/outputs-partitioned', { partitionBy: ['a'] })
  await partitioned.wait()
  await run('jobs')
}

async function lookAtMesh(): Promise<void> {
  await run('up')
  await run('status')
  await run('report')
  const { name } = await run('leader')
  await run('leader --why', '--peer', String(name))
  await run('leader --why', '--peer', name === 'p1' ? 'p2' : 'p1')
  await run('weigh', 'p2', '1')
  await run('recover --inspect', '.shoal/peers/p2')
}

await useFiles()
await useJobs()
await lookAtMesh()
console.log(
  [...lines]
    .filter(line => !SOMETIMES.test(line))
    .toSorted()
    .join('\n'),
)
process.exit()
