import { mkdir, writeFile } from 'node:fs/promises'
import { program } from '../../src/cli/main.ts'
import { reportError } from '../../src/cli/terminal/error-report.ts'
import { connect } from '../../src/index.ts'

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
  await mkdir('surface/folder', { recursive: true })
  await writeFile('surface/a.txt', 'one\ntwo\n')
  await writeFile('surface/folder/b.txt', 'three\n')
  await run('fs put', '--parents', 'surface/a.txt', '/surface/a.txt')
  await run('fs put', 'surface/folder', '/surface')
  await run('fs append', 'surface/a.txt', '/surface/a.txt')
  await run('fs get', '/surface/a.txt', 'surface/copy.txt')
  await run('fs getmerge', '/surface/folder', 'surface/merged.txt')
  await run('fs mkdir', '/surface/made')
  await run('fs cp', '/surface/a.txt', '/surface/made')
  await run('fs mv', '/surface/made/a.txt', '/surface/made/c.txt')
  await run('fs cp', '/surface/a.txt', '/surface/made/d.txt')
  await run('fs concat', '/surface/made/c.txt', '/surface/made/d.txt')
  await run('fs truncate', '--skip-trash', '4', '/surface/made/c.txt')
  await run('fs ls', '/surface')
  await run(
    'fs find',
    '/surface',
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
  await run('fs stat', '/surface/a.txt')
  await run('fs du', '/surface')
  await run('fs count', '/surface')
  await run('fs locate', '/surface/a.txt')
  await run('fs checksum', '/surface/a.txt')
  await run('fs test', '-e', '/surface/a.txt')
  await run('fs test', '-e', '/surface/none')
  await run('fs stat', '/surface/none')
  await run('fs setrep', '2', '/surface/made/c.txt')
  await run('fs chmod', '640', '/surface/a.txt')
  await run('fs chown', 'ann:crew', '/surface/a.txt')
  await run('fs touch', '/surface/a.txt')
  await run('fs quota', '/surface', '--names', '100', '--bytes', '1g')
  await run('fs snapshot create', '/surface', 'first')
  await run('fs snapshot list', '/surface')
  await run('fs snapshot rename', '/surface', 'first', 'second')
  await run('fs snapshot delete', '/surface', 'second')
  await run('fs df')
  await run('fs fsck', '/surface')
  await run('fs verify', '/surface/a.txt')
  for (const copies of ['1', '2']) {
    await run('fs put', '--replication', copies, 'surface/a.txt', `/surface/${copies}.txt`)
    const { partitions } = await run('fs locate', `/surface/${copies}.txt`)
    const [{ holders }] = partitions as [{ holders: [string] }]
    await run('plan', '--if-peer-dies', holders[0])
  }
  await run('fs rm', '/surface/a.txt')
  await run('fs trash')
  await run('fs undelete', '/surface/a.txt')
  await run('fs rm', '-r', '--skip-trash', '/surface')
}

async function useJobs(): Promise<void> {
  await writeFile('surface/job.mjs', JOB)
  const { jobId } = await run('run --detach', 'surface/job.mjs', '0')
  await run('job result', String(jobId), '--keep')
  await run('job', String(jobId))
  const { jobId: saving } = await run('run --detach', '--save', '/surface-saved', 'surface/job.mjs', '0')
  await run('job result', String(saving))
  const { jobId: slow } = await run('run --detach', 'surface/job.mjs', '600000')
  await run('cancel', String(slow))
  await run('job result', String(slow))
  await using mesh = await connect()
  // Only the job of a query has `query` among its fields, and only a partitioned save has `merge`.
  await mesh.fs.put('/surface.csv', 'a\n1\n')
  await mesh.sql("SELECT a FROM '/surface.csv'").collect()
  const partitioned = await mesh
    .parallelize([{ a: 1, b: 2 }], 1)
    .detached()
    .saveAsJsonLines('/surface-partitioned', { partitionBy: ['a'] })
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
console.log([...lines].filter(line => !SOMETIMES.test(line)).join('\n'))
process.exit()
