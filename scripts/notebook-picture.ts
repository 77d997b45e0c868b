/**
 * Takes the README's picture of a notebook: `shoal notebook` opens one in JupyterLab, and Chromium runs its cells.
 * It needs both on the PATH.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { mobyDick } from '../examples/sample-files.ts'
import { PROGRAM } from '../src/cli/own-program.ts'
import { BenchMesh } from './bench/bench-mesh.ts'
import { launchChromium } from './chromium.ts'
import { readNotebook } from './lecture/notebook-file.ts'
import { jupyterEnvironment, notebookPath } from './lecture/run-notebook.ts'

const PICTURE = fileURLToPath(new URL('../docs/notebook.png', import.meta.url))
const TIMEOUT_MS = 120_000
/** JupyterLab would ask the internet for news and extensions. */
const OFFLINE = {
  LabApp: {
    news_url: null,
    extension_manager: 'readonly',
    check_for_updates_class: 'jupyterlab.NeverCheckForUpdate',
  },
}

const CELLS = [
  `const mentions = mesh.textFile('/examples/moby-dick.txt')
  .flatMap(line => line.match(/Ahab|Stubb|Queequeg|Starbuck|Flask|Tashtego|Daggoo|Ishmael/g) ?? [])
  .map(name => [name, 1])
  .reduceByKey((a, b) => a + b)
mentions`,
  `const rows = await mentions.map(([name, times]) => ({ name, times })).top(8, row => row.times)
plot(rows, { title: 'Who is named in Moby-Dick', width: 620, height: 130 })`,
]

await using peers = await BenchMesh.start({ peers: 1, workers: 1 })
const cwd = peers.directory
await mobyDick(peers.mesh)
const cells = CELLS.map((source, i) => ({
  cell_type: 'code',
  id: `cell-${i}`,
  metadata: {},
  execution_count: null,
  outputs: [],
  source,
}))
await writeFile(
  join(cwd, 'crew.ipynb'),
  JSON.stringify({ ...(await readNotebook(notebookPath('1-lists'))), cells }),
)
const env = await jupyterEnvironment(cwd)
await writeFile(join(cwd, '.jupyter', 'jupyter_lab_config.json'), JSON.stringify(OFFLINE))

const lab = spawn(process.execPath, [PROGRAM, 'notebook', 'crew.ipynb', '--no-browser'], {
  cwd,
  env,
  stdio: ['ignore', 'ignore', 'pipe'],
})
const ended = once(lab, 'exit')
try {
  await photograph(await addressIn(lab.stderr))
  console.log(`wrote ${PICTURE}`)
} finally {
  lab.kill()
  await ended
}

async function addressIn(log: Readable): Promise<string> {
  const lines: string[] = []
  for await (const line of createInterface({ input: log, signal: AbortSignal.timeout(TIMEOUT_MS) })) {
    const [, origin, token] = /(http:\/\/127\.0\.0\.1:\d+)\S*(\?token=\w+)/.exec(line) ?? []
    if (origin !== undefined) return `${origin}/lab/tree/crew.ipynb${token}`
    lines.push(line)
  }
  throw new Error(`JupyterLab has not started:\n${lines.join('\n')}`)
}

async function photograph(address: string): Promise<void> {
  await using browser = await launchChromium()
  const page = await browser.newPage({ viewport: { width: 1_330, height: 965 }, deviceScaleFactor: 1.5 })
  page.setDefaultTimeout(TIMEOUT_MS)
  await page.goto(address)
  await page.getByText('TypeScript (Shoal) | Idle').waitFor()
  await page.getByRole('menuitem', { name: 'Run', exact: true }).click()
  await page.getByText('Run All Cells', { exact: true }).click()
  await page.locator('.vega-embed canvas').waitFor()
  // The pointer would highlight the output below it.
  await page.mouse.move(0, 0)
  await page.locator('.jp-NotebookPanel').screenshot({
    path: PICTURE,
    style: '.Toastify, .jp-cell-toolbar, .jp-Notebook-footer { display: none !important }',
  })
}
