import { execFile } from 'node:child_process'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { MeshDirectory } from '../../../src/node/disk/mesh-directory.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { commandEnvironment, shoal, type CommandResult } from '../../support/cli/cli-process.ts'
import { PackageFolder } from '../../support/closure/package-folder.ts'

/** Clients with the paths of Windows use a real peer. The simulation works on the sources, not on the package. */

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const AS_WINDOWS = {
  NODE_OPTIONS: `--import=${new URL('../../support/windows/preload.mjs', import.meta.url).href}`,
}

const mesh = new CliMesh('windows')
beforeAll(() => mesh.up('--peers', '1', '--workers', '1', '--no-http'))
afterAll(() => mesh[Symbol.asyncDispose]())

async function onWindows(cwd: string, ...args: string[]): Promise<CommandResult> {
  const env = { ...AS_WINDOWS, SHOAL_PEER: await address(), SHOAL_KEY: join(mesh.cwd, '.shoal/mesh.key') }
  return await shoal(args, { cwd, env, program: join(ROOT, 'bin/shoal.js') })
}

async function address(): Promise<string> {
  const [found] = await new MeshDirectory(join(mesh.cwd, '.shoal')).addresses()
  return found!
}

test('a client joins, copies and reads files, and sends packages and modules', async () => {
  const port = /\/tcp\/(\d+)/.exec(await address())![1]
  const { code } = await mesh.json<{ code: string }>('invite', '--address', `127.0.0.1:${port}`)
  const { stdout } = await promisify(execFile)(process.execPath, ['scripts/test/check-client.ts', code], {
    cwd: ROOT,
    env: commandEnvironment(AS_WINDOWS),
  })
  expect(stdout).toContain('file:C:\\')
  expect(stdout).toContain('The client works.')
})

test('a bundle has files of two drives, and a file once whatever the case of its drive', async () => {
  using folder = new PackageFolder()
  const near = folder.write('near.txt', 'near')
  const far = folder.write('far.txt', 'far')
  folder.write(
    'job.mjs',
    `import { connect } from 'shoal'
    await using mesh = await connect({ runtimeEnv: { files: ${JSON.stringify(['near.txt', `C:${near}`, `D:${far}`])} } })
    const paths = ['near.txt', ${JSON.stringify(`${'../'.repeat(near.split('/').length - 1)}D:${far}`)}]
    const read = async path => (await import('node:fs')).readFileSync(path, 'utf8')
    console.log(String(await mesh.parallelize(paths).mapAsync(read).collect()))`,
  )
  const { stdout, stderr } = await onWindows(folder.directory, 'run', 'job.mjs')
  expect(stdout, stderr).toContain('near,far')
})

test('names that Windows does not allow are reported, and the other files are copied', async () => {
  using folder = new PackageFolder()
  for (const name of ['good.txt', '12:00.txt', String.raw`..\above.txt`]) folder.write(`source/${name}`, name)
  expect((await mesh.run('fs', 'put', join(folder.directory, 'source'), '/names')).code).toBe(0)
  for (const [command, target] of [
    ['get', 'got'],
    ['sync', 'file:synced'],
  ] as const) {
    const { code, stderr } = await onWindows(folder.directory, 'fs', command, '/names', target)
    expect(stderr.match(/Windows allows no/g), stderr).toHaveLength(2)
    expect(code).toBe(1)
  }
  const single = await onWindows(folder.directory, 'fs', 'get', '/names/12:00.txt', 'got')
  expect(single.stderr).toContain('Windows allows no ":" in a name')
  const below = (name: string): string[] => readdirSync(join(folder.directory, name))
  expect(['.', 'got', 'synced'].map(below)).toEqual([['got', 'source', 'synced'], ['good.txt'], ['good.txt']])
})
