import { execFile } from 'node:child_process'
import { globSync } from 'node:fs'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { shoal } from '../../support/cli/cli-process.ts'

describe('a peer that starts without a compile cache', () => {
  const mesh = new CliMesh('compiled')
  const { cwd } = mesh
  const env = { XDG_CACHE_HOME: join(cwd, 'cache'), NODE_COMPILE_CACHE: undefined }
  const entries = (pattern: string): number => globSync(pattern, { cwd: join(cwd, 'cache/shoal') }).length
  let entriesWhileRunning = 0

  beforeAll(async () => {
    expect((await shoal(['up', '--peers', '1', '--workers', '1'], { cwd, env })).code).toBe(0)
    entriesWhileRunning = entries('v*/*')
    const job = await shoal(['repl'], { cwd, env, input: 'await mesh.range(5).sum()\n' })
    expect(job.stdout).toBe('10\n')
    expect((await shoal(['down'], { cwd, env })).code).toBe(0)
  })
  afterAll(() => mesh[Symbol.asyncDispose]())

  test('writes it while it runs, not only when it exits', () => {
    expect(entriesWhileRunning).toBeGreaterThan(0.7 * entries('v*/*'))
  })

  test('writes entries that commands accept', async () => {
    const { stderr } = await shoal(['status'], { cwd, env: { ...env, NODE_DEBUG_NATIVE: 'COMPILE_CACHE' } })
    expect(stderr).toMatch(/mesh-status.* was accepted/)
    expect(stderr.match(/.* was rejected/g)).toBeNull()
  })

  test('gives its workers a separate cache, which their watchdog threads share', () => {
    // Node makes a folder for each set of V8 flags.
    expect(entries('workers-*/v*')).toBe(1)
  })
})

test('a program that imports a checkout reuses the compile cache of the previous run', async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'shoal-compiled-'))
  const env = { XDG_CACHE_HOME: folder.path, NODE_DEBUG_NATIVE: 'COMPILE_CACHE' }
  const library = fileURLToPath(new URL('../../../bin/library.js', import.meta.url))
  const run = () => promisify(execFile)(process.execPath, [library], { env, maxBuffer: 2 ** 26 })
  await run()
  expect((await run()).stderr).toMatch(/src\/index\.ts.* was accepted/)
})
