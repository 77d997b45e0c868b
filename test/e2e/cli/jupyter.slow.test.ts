import { execFile, spawnSync } from 'node:child_process'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { jupyterEnvironment } from '../../../scripts/lecture/run-notebook.ts'
import { requiresTools } from '../../support/ci-tools.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { PROGRAM, shoal, startShoal } from '../../support/cli/cli-process.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { waitFor } from '../../support/wait-for.ts'

const SAMPLES = fileURLToPath(new URL('../../fixtures/jupyter/kernel_samples.py', import.meta.url))
const lacks = module =>
  spawnSync('python3', ['-c', `import importlib.util as u; assert u.find_spec('${module}')`]).status !== 0

test('the kernel is installed and removed without Python', async () => {
  await using folder = await tempFolder('jupyter')
  const options = { cwd: folder.path, env: { PATH: '', JUPYTER_DATA_DIR: 'share/jupyter' } }
  const file = join(folder.path, 'share/jupyter/kernels/shoal/kernel.json')
  expect((await shoal(['jupyter', 'install', '--peer', 'p2'], options)).stdout).toContain('jupyter lab')
  expect(JSON.parse(readFileSync(file, 'utf8'))).toMatchObject({
    argv: expect.arrayContaining([process.execPath, PROGRAM, '{connection_file}']),
    interrupt_mode: 'message',
    env: { SHOAL_PEER: 'p2' },
  })
  await shoal(['jupyter', 'install', '--remove', '--sys-prefix', '.'], options)
  expect(existsSync(file)).toBe(false)
})

test.each([
  [['notebook', '--lecture'], 1, 'python3 -m pip install jupyterlab'],
  [['notebook', '--lecture', 'my.ipynb'], 2, 'takes no file'],
  [['jupyter', 'install', '--sys-prefix', 'nowhere'], 2, 'there is no folder nowhere'],
  [['jupyter', 'kernel', 'my.ipynb'], 1, 'is not a connection file'],
])('%j fails with a specific error, and creates no files', async (words, code, message) => {
  await using folder = await tempFolder('jupyter')
  const ran = await shoal(words, {
    cwd: folder.path,
    env: { PATH: folder.path, JUPYTER_DATA_DIR: folder.path },
  })
  expect(ran).toMatchObject({ code, stderr: expect.stringContaining(message) })
  expect(readdirSync(folder.path)).toEqual([])
})

test('the kernel passes the jupyter_kernel_test suite', async ({ skip }) => {
  skip(!requiresTools && lacks('jupyter_kernel_test'), 'python3 has no jupyter_kernel_test')
  await using mesh = new CliMesh('jupyter')
  await mesh.up('--peers', '1', '--workers', '1', '--no-http')
  const { stderr } = await promisify(execFile)('python3', [SAMPLES], {
    cwd: mesh.cwd,
    env: await jupyterEnvironment(mesh.cwd),
  })
  // The skipped test is for a pager.
  expect(stderr).toMatch(/Ran 12 tests.*OK \(skipped=1\)/s)
})

test('shoal notebook starts a mesh and a JupyterLab that asks for its token', async ({ skip }) => {
  skip(lacks('jupyterlab'), 'python3 has no jupyterlab')
  await using mesh = new CliMesh('jupyter')
  const home = join(mesh.cwd, '.jupyter')
  const lab = startShoal(['notebook', 'new.ipynb', '--no-browser'], {
    cwd: mesh.cwd,
    env: { JUPYTER_DATA_DIR: home, JUPYTER_CONFIG_DIR: home },
  })
  try {
    const [, origin, token] = await waitFor(
      'its address',
      () => /(http:\/\/127\.0\.0\.1:\d+)\/lab\S*(\?token=\w+)\s/.exec(lab.output()) ?? false,
      90_000,
    )
    const get = async path => await (await fetch(`${origin}/api/${path}${token}`)).json()
    expect(await get('kernelspecs')).toMatchObject({ default: 'shoal', kernelspecs: { shoal: {} } })
    expect((await get('contents/new.ipynb')).content.metadata.kernelspec.name).toBe('shoal')
    expect((await fetch(`${origin}/api/kernelspecs`)).status).toBe(403)
  } finally {
    lab.kill('SIGTERM')
    await lab.ended
  }
  expect(lab.output()).toContain('The mesh still runs')
  expect(mesh.pids().size).toBe(3)
})
