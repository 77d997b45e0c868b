import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { shoal, startShoal } from '../../support/cli/cli-process.ts'
import { tempFolder } from '../../support/temp-folder.ts'
import { waitFor } from '../../support/wait-for.ts'

const EXAMPLE = fileURLToPath(new URL('../../../examples/service/peer.conf', import.meta.url))

test('a peer starts from a config file, and exits with 0 when it is stopped or drained', async () => {
  await using folder = await tempFolder('service')
  const { path: cwd } = folder
  const data = join(cwd, 'data')
  const text = (await readFile(EXAMPLE, 'utf8')).replace('/var/lib/shoal', data)
  const start = async (
    name: string,
    settings: string,
  ): Promise<{ address: string; peer: ReturnType<typeof startShoal> }> => {
    await writeFile(join(cwd, `${name}.conf`), settings)
    const env = { SHOAL_LISTEN: '127.0.0.1:0', SHOAL_WORKERS: '1', SHOAL_NAME: name }
    const peer = startShoal(['peer', '--config', `${name}.conf`], { cwd, env })
    const address = await waitFor(`${name} to serve`, () => /serves at (\S+)/.exec(peer.output())?.[1])
    return { address, peer }
  }
  const first = await start('first', text)
  const key = join(data, 'mesh.key')
  const joining = (name: string): ReturnType<typeof start> =>
    start(name, `SHOAL_DATA=${join(cwd, name)}\nSHOAL_JOIN=${first.address}\nSHOAL_MESH_KEY=${key}\n`)
  const second = await joining('second')
  let third: typeof second | undefined
  try {
    const at = ['--peer', first.address, '--key', key]
    await waitFor('both to be members', async () => {
      const { stdout } = await shoal(['status', '--json', ...at], { cwd })
      const { members } = JSON.parse(stdout) as { members: { name: string; state: string }[] }
      return members.filter(({ state }) => state === 'up').length === 2
    })
    // As in docs/guides/cluster.md: each machine asks its own peer, with the key in that peer's directory.
    const env = { SHOAL_PEER: second.address, SHOAL_KEY: join(cwd, 'second', 'mesh.key') }
    expect(await shoal(['status', '--check'], { cwd, env })).toMatchObject({ code: 0, stdout: 'well\n' })
    expect(await shoal(['drain', 'second', '--degraded', ...at], { cwd })).toMatchObject({ code: 0 })
    expect(await second.peer.ended).toMatchObject({ code: 0 })

    const drain = ['drain', 'first', '--degraded', ...at]
    expect((await shoal([...drain, '--no-wait'], { cwd })).stderr).toMatch(/^error DRAIN_REFUSED/)
    const draining = startShoal(drain, { cwd })
    await waitFor('the drain to wait for a replacement', () =>
      draining.output().includes('for a new one to join'),
    )
    third = await joining('third')
    expect(await draining.ended).toMatchObject({ code: 0 })
    expect(await first.peer.ended).toMatchObject({ code: 0 })
    third.peer.kill('SIGTERM')
    expect(await third.peer.ended).toMatchObject({ code: 0 })
  } finally {
    first.peer.kill('SIGKILL')
    second.peer.kill('SIGKILL')
    third?.peer.kill('SIGKILL')
  }
})
