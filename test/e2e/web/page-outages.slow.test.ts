import { once } from 'node:events'
import { createServer } from 'node:net'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { connect } from '../../../src/index.ts'
import { hostAndPort } from '../../../src/web/http-address.ts'
import { clock } from '../../../src/web/page/model/format.ts'
import { CliMesh } from '../../support/cli/cli-mesh.ts'
import { freePort } from '../../support/net/free-port.ts'
import { waitFor } from '../../support/wait-for.ts'
import { expectAccessible, hasBrowser, sees, useBrowser } from '../../support/web/use-browser.ts'

const open = useBrowser()

async function isOwnAddress(host: string): Promise<boolean> {
  const server = createServer().listen(0, host)
  try {
    await once(server, 'listening')
  } catch {
    return false
  }
  await server[Symbol.asyncDispose]()
  return true
}

describe.runIf(hasBrowser)('the web UI of peers on several addresses', () => {
  let local: CliMesh
  let first: { url: string; token: string }
  /** The temporary peer has left within this span. */
  const leaving = { fromMs: 0, toMs: 0 }

  beforeAll(async () => {
    // macOS lacks the first of these, and some containers the second.
    const others: string[] = []
    for (const host of ['127.0.0.2', '::1']) if (await isOwnAddress(host)) others.push(host)
    local = new CliMesh('page-outages')
    // Each command starts one more peer, which keeps its address when it restarts. `up` adds its index to the port.
    for (const [index, host] of ['127.0.0.1', others[0]!, others.at(-1)!].entries()) {
      const http = hostAndPort(host, (await freePort()) - index)
      await local.up('--peers', `${index + 1}`, '--workers', '1', '--http', http)
    }
    await local.up('--temporary', '1', '--workers', '1')
    await using mesh = await connect({ from: local.cwd })
    await waitFor('three voters', async () => (await mesh.status()).voters.length === 3)
    await mesh.fs.put('/note', 'on three peers\n')
    leaving.fromMs = Date.now()
    await local.run('stop', 't1')
    await waitFor('the leaving of t1', async () =>
      (await mesh.status()).members.some(({ name, state }) => name === 't1' && state === 'left'),
    )
    leaving.toMs = Date.now()
    first = await local.json('open', 'p1')
  })
  afterAll(() => local[Symbol.asyncDispose]())

  test('moves to another address, shows the outage, and notices the return of its peer', async () => {
    const page = await open(`${first.url}?token=${first.token}`)
    await sees(page, 'The mesh is healthy.')
    const strip = page.locator('tfoot path.missing')
    local.kill('p1')
    const banner = page.getByText('p1 is gone. You are at')
    await banner.waitFor()
    const deadMs = Date.now()
    expect(new URL(page.url()).hostname).not.toBe('127.0.0.1')
    await sees(page, 'too few peers')
    await waitFor('the outage in the strip', async () => {
      const [outage, all] = await Promise.all([strip.boundingBox(), strip.locator('..').boundingBox()])
      return outage!.height > all!.height / 2 && outage!.x + outage!.width > all!.x + all!.width - 2
    })
    await expectAccessible(page, 'outage')

    await local.run('start', 'p1')
    await banner.waitFor({ state: 'detached' })
    await sees(page, 'The mesh is healthy.')

    await page.goto(`${first.url}?t=${deadMs / 1_000}`)
    await sees(page, 'p1 has no record of that time.')
    expect(await page.getByText('healthy').count()).toBe(0)
    await expectAccessible(page, 'no record')
    await page.getByRole('button', { name: 'back to now' }).click()
    await sees(page, 'The mesh is healthy.')
  })

  test('finds the peer that died first when it returns alone, and dates what happened before the restart', async () => {
    const page = await open(`${first.url}?token=${first.token}`)
    await sees(page, 'The mesh is healthy.')
    local.kill('p1')
    await sees(page, 'p1 is gone. You are at')
    const serving = (await page.locator('.server b').textContent())!
    local.kill(serving === 'p2' ? 'p3' : 'p2')
    await sees(page, 'There is no leader.')
    local.kill(serving)
    await sees(page, 'This browser reaches no other peer')
    await local.run('start', 'p1', '--no-wait')
    await page.locator('.server b', { hasText: 'p1' }).waitFor()

    await local.up('--temporary', '0')
    await sees(page, 'The mesh is healthy.')
    const line = page.locator('.of-news li', { hasText: 't1 ' })
    await line.filter({ hasText: 'has left the mesh' }).waitFor()
    const seconds = Math.ceil((leaving.toMs - leaving.fromMs) / 1_000) + 1
    const times = Array.from({ length: seconds }, (_, at) => clock(leaving.fromMs + at * 1_000))
    expect(await line.allTextContents()).toEqual([expect.stringMatching(times.join('|'))])
    await expectAccessible(page, 'after a restart')
  })
})
