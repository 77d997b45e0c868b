import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { useCluster } from '../../support/cluster/use-cluster.ts'
import { tempFolder } from '../../support/temp-folder.ts'

const OTHER_VERSION = '1.5.6'
const SHOAL = JSON.stringify(new URL('../../../src/index.ts', import.meta.url))
const PROGRAM = `
  import { version } from '@duckdb/node-api'
  import { createLocal } from ${SHOAL}
  await using mesh = createLocal()
  const count = await mesh.range(3).count()
  const query = async () => await mesh.sql('select 1 as a').collect()
  const result = await query().catch(({ code, message }) => ({ code, message }))
  console.log(JSON.stringify({ version: version(), count, result }))
`

const AS_JOB = { tuning: { shortPath: false } }
const run = promisify(execFile)
const cluster = useCluster(1, { workers: 1, tasks: 'processes' })
let project

function install(name) {
  return run('npm', ['install', '--no-audit', '--no-fund', '--prefer-offline', name], { cwd: project.path })
}

async function runProgram() {
  const { stdout } = await run(process.execPath, ['program.js'], { cwd: project.path })
  return JSON.parse(stdout)
}

beforeAll(async () => {
  project = await tempFolder('own-duckdb')
  await writeFile(join(project.path, 'package.json'), '{ "type": "module" }')
  await writeFile(join(project.path, 'program.js'), PROGRAM)
})
afterAll(() => project[Symbol.asyncDispose]())

test('SQL is refused in a worker whose task has loaded another DuckDB, until the peer restarts', async () => {
  await install(`@duckdb/node-api@${OTHER_VERSION}-r.1`)
  const mesh = await cluster().connect()
  const loaded = mesh
    .parallelize([join(project.path, 'program.js')], 1)
    .map(path => process.getBuiltinModule('node:module').createRequire(path)('@duckdb/node-api').version())
  expect(await loaded.collect()).toEqual([`v${OTHER_VERSION}`])
  await expect(mesh.sql('select 1 as a', AS_JOB).collect()).rejects.toThrow(
    /a task has loaded its own DuckDB .* restart the peers/,
  )

  const [peer] = cluster().peers
  await peer.kill()
  await peer.start()
  const reconnected = await cluster().connect()
  expect(await reconnected.sql('select 1 as a', AS_JOB).collect()).toEqual([{ a: 1 }])
})

test('SQL is refused in a program that has imported another DuckDB, and runs after the advised install', async () => {
  await install(`@duckdb/node-api@${OTHER_VERSION}-r.1`)
  const refused = await runProgram()
  expect(refused).toMatchObject({ count: 3, result: { code: 'PACKAGE_MISSING' } })
  expect(refused.result.message).toContain(`the program or a task has loaded its own DuckDB ${OTHER_VERSION}`)

  await install(/`npm install (.*)`/.exec(refused.result.message)[1])
  expect(await runProgram()).toMatchObject({ result: [{ a: 1 }] })
})
