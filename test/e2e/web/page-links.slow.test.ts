import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { silentLogger } from '../../../src/base/index.ts'
import { accessToken } from '../../../src/web/access-token.ts'
import { startHttpServer } from '../../../src/web/http-server.ts'
import { LocalCluster } from '../../support/cluster/local-cluster.ts'
import { expectAccessible, hasBrowser, sees, useBrowser } from '../../support/web/use-browser.ts'

/** On a busy machine, even a loopback link can be slow. */
const CONNECTED = /^(?:direct|slow)$/
const open = useBrowser()

async function watch(cluster: LocalCluster) {
  const mesh = await cluster.connect(await cluster.leader())
  await mesh.fs.put('/note', 'a line\n')
  const httpServer = await startHttpServer({
    mesh,
    meshId: 'links',
    meshKey: () => cluster.key,
    addresses: () => [],
    at: { port: 0 },
    log: silentLogger,
    signal: new AbortController().signal,
  })
  const page = await open(`${httpServer.url}?token=${accessToken(cluster.key)}`)
  return { page, [Symbol.asyncDispose]: () => httpServer[Symbol.asyncDispose]() }
}

/** Asked as late as possible: starting a browser on a busy machine can cause an election. */
async function cutFollowers(cluster: LocalCluster): Promise<{ leader: string; a: string; b: string }> {
  const { name: leader } = await cluster.leader()
  const [a = '', b = ''] = ['p1', 'p2', 'p3'].filter(name => name !== leader)
  cluster.links.between([a], [b], { cut: true })
  return { leader, a, b }
}

async function seesCells(page: Page, name: string | RegExp, count: number): Promise<void> {
  const cells = page.getByRole('region', { name: 'Links' }).getByRole('cell', { name, exact: true })
  await expect.poll(() => cells.count(), { timeout: 90_000, message: String(name) }).toBe(count)
}

test.runIf(hasBrowser)('the link between two peers is shown as direct, then relayed, then slow', async () => {
  // Peers that lack processor time report no slow links, and other tests may overload this machine.
  await using cluster = await LocalCluster.start(3, { throughProxies: true, slowdown: 1 })
  await using watching = await watch(cluster)
  const { page } = watching
  await sees(page, 'One peer may fail')
  await seesCells(page, CONNECTED, 6)

  const { leader, a, b } = await cutFollowers(cluster)
  await sees(page, `${a} – ${b} relayed through ${leader}`)
  await seesCells(page, 'relayed', 2)
  await sees(page, `writes and jobs depend on ${leader}`)
  await expectAccessible(page, 'mesh with a relayed pair')

  // A connection reports its least round trip, so only a new one shows the delay.
  cluster.links.between([a], [b], { delayMs: 200 })
  await sees(page, `${a} – ${b} slow: `)
  await sees(page, 'One peer may fail')
})

test.runIf(hasBrowser)('a broken link without a relay is shown as cut until it recovers', async () => {
  await using cluster = await LocalCluster.start(3, { throughProxies: true, relay: false })
  await using watching = await watch(cluster)
  const { page } = watching
  await seesCells(page, CONNECTED, 6)
  await cutFollowers(cluster)
  await seesCells(page, 'cut', 2)
  expect(await page.getByText('may fail').count()).toBe(0)
  await expectAccessible(page, 'mesh with a cut pair')
  cluster.links.heal()
  await seesCells(page, CONNECTED, 6)
})
