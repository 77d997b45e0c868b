import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { silentLogger } from '../../src/base/index.ts'
import { createPeer } from '../../src/index.ts'
import { accessToken } from '../../src/web/access-token.ts'
import { startHttpServer } from '../../src/web/http-server.ts'
import { launchChromium } from '../chromium.ts'
import { Figures, ms } from './figures.ts'

/**
 * Large results in the web UI's `/sql`: `node scripts/bench/page-sql.ts`. The peer runs in this process, and its workers and query
 * process do not. The last result is more than a tab holds.
 */

const ROWS = [100_000, 1_000_000, 3_000_000]
const WATCH_TASKS = `new PerformanceObserver(list => {
  for (const { duration } of list.getEntries()) window.longestMs = Math.max(window.longestMs, duration)
}).observe({ type: 'longtask' })`

const figures = new Figures()
await measure()
figures.print()

async function measure(): Promise<void> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'shoal-bench-'))
  await using peer = await createPeer({
    dataDirectory: folder.path,
    name: 'p1',
    workers: 2,
    tasks: 'processes',
  })
  await peer.ready()
  await using httpServer = await startHttpServer({
    mesh: peer.mesh,
    meshId: peer.meshId,
    meshKey: () => peer.meshKey(),
    addresses: () => peer.listening(),
    at: { port: 0 },
    log: silentLogger,
    signal: new AbortController().signal,
  })
  await using browser = await launchChromium()
  const page = await browser.newPage()
  page.setDefaultTimeout(120_000)
  await page.goto(`${httpServer.url}sql?token=${accessToken(peer.meshKey())}`)
  await page.getByText('No tables yet').waitFor()
  await page.evaluate(WATCH_TASKS)
  const editor = page.getByRole('textbox', { name: 'SQL' })
  const status = page.locator('.actions').getByRole('status')
  for (const rows of ROWS) {
    await editor.fill(`select i, i / 7 as share, md5(i::text) as hash from range(${rows}) t(i);`)
    await page.evaluate('window.longestMs = 0')
    const before = await status.textContent()
    let peak = process.memoryUsage.rss()
    using _ = setInterval(() => (peak = Math.max(peak, process.memoryUsage.rss())), 20)
    await editor.press('Control+Enter')
    await status.filter({ hasText: 'rows in', ...(before && { hasNotText: before }) }).waitFor()
    const longestMs = await page.evaluate<number>('window.longestMs')
    figures.add({ name: `${rows} rows`, value: (await status.textContent()) ?? '' })
    figures.add({
      name: `${rows} rows: longest task of the browser`,
      value: longestMs === 0 ? 'under 50 ms' : ms(longestMs),
    })
    figures.add({ name: `${rows} rows: peak memory of the peer`, value: `${Math.round(peak / 1e6)} MB` })
  }
}
