import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposableSync, readdirSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'

const source = name => JSON.stringify(new URL(`../../../../src/sql/duckdb/${name}.ts`, import.meta.url).href)
const PLANNER = `
  import { Database } from ${source('database')}
  import { loadLibrary } from ${source('library')}
  const database = await Database.open({})
  console.log(database.directory())
  process.stdin.resume()`

test('a process that runs SQL removes the temporary folders of killed processes, but not of live ones', async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-temporary-'))
  async function planner() {
    const env = { ...process.env, TMPDIR: folder.path }
    const child = spawn(process.execPath, ['--input-type=module', '-e', PLANNER], { env })
    onTestFinished(() => void child.kill('SIGKILL'))
    const [line] = await once(child.stdout, 'data')
    return { child, directory: String(line).trim() }
  }
  const [killed, living] = await Promise.all([planner(), planner()])
  killed.child.kill('SIGKILL')
  await once(killed.child, 'exit')
  const next = await planner()
  expect(new Set(readdirSync(folder.path).map(name => join(folder.path, name)))).toEqual(
    new Set([living.directory, next.directory]),
  )
})
