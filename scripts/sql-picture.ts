/** Takes the guide's picture of the SQL editor: a join of two stored tables and its chart, in Chromium. */
import { fileURLToPath } from 'node:url'
import { airports, flights } from '../examples/sample-files.ts'
import { MESH_DIRECTORY, MeshDirectory } from '../src/node/index.ts'
import { accessToken } from '../src/web/access-token.ts'
import { BenchMesh } from './bench/bench-mesh.ts'
import { launchChromium } from './chromium.ts'

const PICTURE = fileURLToPath(new URL('../docs/sql.png', import.meta.url))
const TIMEOUT_MS = 120_000
const WIDTH = 1_200
const QUERY = `select city, round(avg(delay), 1) as mean_delay
from flights join airports on origin = iata
group by all
having count(*) > 300
order by mean_delay desc
limit 6`

await using peers = await BenchMesh.start({ peers: 1, workers: 2 })
const { mesh } = peers
await mesh.execute(`create table flights as from '${await flights(mesh)}'`)
await mesh.execute(`create table airports as from '${await airports(mesh)}'`)
const url = (await mesh.report()).peers[0]?.vitals?.http
if (url === undefined) throw new Error('the peer serves no web UI')
const token = accessToken(await new MeshDirectory(`${peers.directory}/${MESH_DIRECTORY}`).meshKey())

await using browser = await launchChromium()
const page = await browser.newPage({ viewport: { width: WIDTH, height: 1_200 } })
page.setDefaultTimeout(TIMEOUT_MS)
await page.goto(`${url}sql?${new URLSearchParams({ q: QUERY, token }).toString()}`)
await page.getByText('from airports', { exact: true }).waitFor()
await page.getByRole('button', { name: 'Run', exact: true }).click()
await page.getByRole('status').getByText('6 rows').waitFor()
await page.getByRole('link', { name: /Plan and tasks|Details/ }).waitFor()
await page.getByRole('button', { name: 'Chart' }).click()
await page.getByRole('img', { name: /^Chart of/ }).waitFor()
// The footer has the mesh's id.
const footer = await page.locator('footer').boundingBox()
await page.screenshot({ path: PICTURE, clip: { x: 0, y: 0, width: WIDTH, height: footer!.y } })
console.log(`wrote ${PICTURE}`)
