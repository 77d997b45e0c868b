import { execFile } from 'node:child_process'
import { cp, realpath } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { expect, onTestFinished, test } from 'vitest'
import { brokenClaims } from '../../../scripts/lecture/claims.ts'
import { KernelClient } from '../../../scripts/lecture/kernel-client.ts'
import { LECTURE, localEnvironment, runInKernel } from '../../../scripts/lecture/run-notebook.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { commandEnvironment, PROGRAM, shoal } from '../../support/cli/cli-process.ts'

const ONE_PEER = ['--peers', '1', '--workers', '1', '--no-http']

test('the cd command that up --dir prints leads to the mesh that it started', async () => {
  const outer = new CliMesh('lecture-steps')
  const dir = "Pip's lecture"
  onTestFinished(async () => {
    await shoal(['down', '--dir', dir], { cwd: outer.cwd })
    await outer[Symbol.asyncDispose]()
  })
  const [cd] = /^cd .*$/m.exec(await outer.up(...ONE_PEER, '--dir', dir))
  const script = `${cd} && "$@" up && "$@" down`
  const { stdout } = await promisify(execFile)('sh', ['-c', script, 'sh', process.execPath, PROGRAM], {
    cwd: outer.cwd,
    env: commandEnvironment(),
  })
  expect(stdout).toContain('ran already')
  expect(stdout).not.toMatch(/^cd /m)
  expect(stdout).toContain(`p1. The data stays in ${await realpath(join(outer.cwd, dir, '.shoal'))}`)
})

test('a copy of the lecture runs in a folder without packages', async () => {
  await using place = new CliMesh('lecture-copy')
  await cp(LECTURE, place.cwd, { recursive: true, filter: path => !path.endsWith('.shoal') })
  await place.up(...ONE_PEER, '--dir', '.')
  await using kernel = await KernelClient.start({ cwd: place.cwd, env: localEnvironment() })
  expect(brokenClaims('7-sql', await runInKernel('7-sql', kernel))).toEqual([])
})
