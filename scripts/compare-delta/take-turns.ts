/**
 * Spark with Delta and Shoal change one table with deletion vectors in turns. After each turn, both must read what a table
 * without vectors has after the same statements.
 *
 * Usage: node scripts/compare-delta/take-turns.ts PYTHON JARS
 * `test/fixtures/delta-spark/README.md` says how to get that Python and the folder of jars.
 */
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempDisposableSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { createLocal } from '../../src/index.ts'

const TABLE = '/tables/shared'
const SPARK_TIMEOUT_MS = 1_200_000
/** `@` stands for the table. */
const DIGEST = 'select count(*), min(id), sum(id), sum(n * (id % 1009)) from @'
const upsert = (step: number): string =>
  `merge into @ t using (select i * ${step} as id, i as n from range(300) r(i)) s on t.id = s.id when matched then update set * when not matched then insert *`
const TURNS = [
  ['Shoal', 'delete from @ where id % 1000 = 0'],
  ['Spark', 'delete from @ where id between 70000 and 90000'],
  ['Shoal', upsert(701)],
  ['Spark', upsert(1402)],
  ['Shoal', 'update @ set n = n + 1 where id < 60000 and id % 7 = 0; vacuum @ retain 0 hours'],
  ['Spark', 'update @ set n = -n where id % 501 = 0'],
  ['Shoal', 'reorg table @ apply (purge); delete from @ where id < 5'],
  ['Spark', 'reorg table @ apply (purge)'],
] as const

const [python, jars] = process.argv.slice(2)
assert(python !== undefined && jars !== undefined, 'usage: take-turns.ts PYTHON JARS')
using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-delta-'))
const local = join(folder.path, 'table')
await using mesh = createLocal()
using spark = spawn(python, [join(import.meta.dirname, 'spark.py'), resolve(jars)], {
  cwd: folder.path,
  stdio: ['pipe', 'pipe', 'inherit'],
  timeout: SPARK_TIMEOUT_MS,
})
const answers = createInterface({ input: spark.stdout })[Symbol.asyncIterator]()

async function inSpark(statement: string): Promise<unknown> {
  spark.stdin.write(`${statement.replaceAll('@', `delta.\`${local}\``)}\n`)
  const answer = await answers.next()
  assert(answer.done !== true, `Spark failed in: ${statement}`)
  return JSON.parse(answer.value)
}

async function digestOf(table: string): Promise<unknown> {
  const rows = await mesh.sql(DIGEST.replace('@', table), { integers: 'number' }).collect()
  return rows.map(row => Object.values(row))
}

function localNames(): string[] {
  return globSync(['**/*.{json,parquet,bin}', '_delta_log/_last_checkpoint'], { cwd: local })
}

function copyToSpark(): void {
  const names = mesh.files
    .list(TABLE)
    .filter(path => !path.endsWith('/'))
    .map(path => path.slice(TABLE.length + 1))
  for (const name of localNames()) if (!names.includes(name)) rmSync(join(local, name))
  for (const name of names.filter(each => !existsSync(join(local, each)))) {
    mkdirSync(dirname(join(local, name)), { recursive: true })
    writeFileSync(join(local, name), mesh.files.read(`${TABLE}/${name}`))
  }
}

function copyToShoal(): void {
  const known = new Set(mesh.files.list(TABLE))
  for (const name of localNames())
    if (!known.has(`${TABLE}/${name}`)) mesh.files.write(`${TABLE}/${name}`, readFileSync(join(local, name)))
}

await mesh.execute(`create table plain as select i as id, i % 10 as n from range(200000) r(i);
  create table shared tblproperties (delta.enableDeletionVectors = true) as from plain`)
for (const [engine, statement] of TURNS) {
  if (engine === 'Shoal') {
    await mesh.execute(statement.replaceAll('@', 'shared'))
    copyToSpark()
  } else {
    await inSpark(statement)
    copyToShoal()
  }
  await mesh.execute(statement.replaceAll('@', 'plain'))
  const expected = await digestOf('plain')
  assert.deepEqual(await digestOf('shared'), expected, 'Shoal reads other rows')
  assert.deepEqual(await inSpark(DIGEST), expected, 'Spark reads other rows')
  const vectors = localNames().filter(name => name.endsWith('.bin')).length
  console.log(`equal, with ${vectors} files of vectors, after ${engine}: ${statement}`)
}
