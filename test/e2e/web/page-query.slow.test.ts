import { describe, expect, test } from 'vitest'
import { expectAccessible, hasBrowser, MARKUP, sees } from '../../support/web/use-browser.ts'
import { useWebUi } from '../../support/web/use-web-ui.ts'

const JOIN = `select s.shop as "${MARKUP}", sum(s.amount * r.rate)::integer as total
from '/sales/*.csv' s
join (select shop, avg(rate) as rate from '/rates/*.csv' group by shop) r using (shop)
where s.shop <> '${MARKUP}'
group by s.shop order by total`

describe.runIf(hasBrowser)('a query in the web UI', () => {
  const ui = useWebUi()

  test('is listed once, and its page shows its text and its plan with rows and bytes', async () => {
    for (const folder of ['/sales', '/rates']) await ui.mesh.fs.mkdir(folder)
    for (const name of ['a', 'b']) {
      await ui.mesh.fs.put(`/sales/${name}.csv`, 'shop,amount\nnorth,3\nsouth,4\nwest,1\n')
      await ui.mesh.fs.put(`/rates/${name}.csv`, 'shop,rate\nnorth,2\nsouth,3\n')
    }
    const table = ui.mesh.sql(JOIN, { tuning: { wholeBytes: 0, parts: 2 } })
    await table.collect()
    const steps = await table.steps({ analyze: true })
    const page = await ui.open('jobs')
    const rows = page.locator('table.jobs tbody tr')
    await rows.locator('.pill.done').waitFor()
    expect(await rows.count()).toBe(1)
    await expectAccessible(page, 'query-list')
    await rows.getByRole('link', { name: 'select s.shop' }).click()
    const plan = page.getByRole('region', { name: 'Plan' })
    await plan.getByRole('link', { name: `Step ${steps.length}:` }).waitFor()
    await expect.poll(() => plan.getByRole('link').count(), { timeout: 30_000 }).toBe(steps.length)
    await expect.poll(() => plan.innerText(), { timeout: 30_000 }).toMatch(/\d rows, \d[^]*\/rates\/\*\.csv/)
    await expect.poll(() => page.locator('pre.query-text').textContent(), { timeout: 30_000 }).toBe(JOIN)
    expect(await page.locator('main img').count()).toBe(0)
    expect(await rows.count()).toBe(steps.length)
    await expectAccessible(page, 'query')
  })

  test('shows its progress, and is cancelled from its page', async ({ onTestFinished }) => {
    const endless = ui.mesh.sql('select sum(hash(i)) from range(1000000000000) t(i)')
    const stop = new AbortController()
    onTestFinished(() => stop.abort())
    const ended = endless.collect({ signal: stop.signal }).catch((error: unknown) => error)
    const page = await ui.open('jobs')
    await page.getByRole('link', { name: 'select sum(hash(i))' }).click()
    await page.getByRole('progressbar').waitFor()
    await page.locator('.headline').getByRole('button', { name: 'Cancel' }).click()
    await page.getByRole('dialog').locator('button.danger').click()
    expect(await ended).toMatchObject({ code: 'JOB_CANCELLED' })
    await page.locator('h1 .pill.cancelled').waitFor()
  })

  test('is reported as not found when its id is unknown', async () => {
    await sees(await ui.open('jobs/0123456789ab/q7'), 'No such query.')
  })
})
