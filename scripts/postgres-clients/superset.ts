/** Connects a running Superset to the listener, lists the tables, and draws a chart by month with a filter. See run.sh. */
import assert from 'node:assert/strict'
import { chromium } from 'playwright-core'
import { waitFor } from '../../test/support/wait-for.ts'

const [base = '', uri = ''] = process.argv.slice(2)
const TIMEOUT_MS = 180_000

await waitFor('Superset', async () => (await fetch(`${base}/health`)).ok, TIMEOUT_MS)
await using browser = await chromium.launch({
  executablePath: process.env['CHROME_PATH'] ?? '/usr/bin/chromium',
})
const page = await browser.newPage({ baseURL: base, viewport: { width: 1400, height: 900 } })
page.setDefaultTimeout(TIMEOUT_MS)
// Superset's pages report their use to a third party.
await page.route(
  url => url.origin !== base,
  route => route.abort(),
)

await page.goto('/login/')
await page.locator('#username').fill('admin')
await page.locator('#password').fill(process.env['ADMIN_PASSWORD'] ?? '')
await page.locator('[type=submit]').click()
await page.waitForURL(url => !url.pathname.includes('login'))

const headers: Record<string, string> = {}
async function api(path: string, data?: object) {
  const response = await page.request.fetch(`/api/v1/${path}`, {
    method: data ? 'POST' : 'GET',
    headers,
    data,
    timeout: TIMEOUT_MS,
  })
  assert.ok(response.ok(), `${path}: ${await response.text()}`)
  return await response.json()
}
headers['X-CSRFToken'] = (await api('security/csrf_token/')).result

const database = await api('database/', { database_name: 'Shoal', sqlalchemy_uri: uri })
const tables = await api(`database/${database.id}/tables/?q=(schema_name:public)`)
assert.partialDeepStrictEqual(tables, { count: 1, result: [{ value: 'sales' }] })
console.log('ok Superset: tables')

const dataset = await api('dataset/', { database: database.id, schema: 'public', table_name: 'sales' })
const form = {
  viz_type: 'echarts_timeseries_bar',
  x_axis: 'sold',
  time_grain_sqla: 'P1M',
  metrics: [
    { expressionType: 'SIMPLE', column: { column_name: 'price' }, aggregate: 'SUM', label: 'Revenue' },
  ],
  adhoc_filters: [
    { subject: 'shop', operator: 'IN', comparator: ['north'] },
    { subject: 'sold', operator: 'TEMPORAL_RANGE', comparator: '2026-01-01 : 2026-03-01' },
  ].map(filter => ({ ...filter, clause: 'WHERE', expressionType: 'SIMPLE' })),
}
const chart = await api('chart/', {
  slice_name: 'Revenue by month',
  viz_type: form.viz_type,
  datasource_id: dataset.id,
  datasource_type: 'table',
  params: JSON.stringify(form),
})
const [response] = await Promise.all([
  page.waitForResponse(/api\/v1\/chart\/data/),
  page.goto(`/explore/?slice_id=${chart.id}`),
])
assert.ok(response.ok(), await response.text())
assert.deepEqual((await response.json()).result[0].data, [
  { sold: Date.UTC(2026, 0), Revenue: 60 },
  { sold: Date.UTC(2026, 1), Revenue: 157.5 },
])
await page.locator('.chart-container canvas').first().waitFor()
console.log('ok Superset: a chart by month, with a filter')
