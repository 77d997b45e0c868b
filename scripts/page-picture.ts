import { writeFile } from 'node:fs/promises'
import { interruptible } from '../src/cli/terminal/interrupt.ts'
import { readMeshKeyFile } from '../src/node/index.ts'
import { accessToken } from '../src/web/access-token.ts'
import { launchChromium } from './chromium.ts'
import { DemoMesh } from './demo/demo-mesh.ts'
import { Screen } from './demo/screen.ts'
import { watchedJob } from './demo/watched-job.ts'

/** Makes the README's picture: "How it works" with the job of `npm run demo -- --watch`. The footer with the mesh's id is cut off. */

const PICTURE = new URL('../docs/page.png', import.meta.url)
const BYTES_MAX = 200_000
const WIDTH = 1_200

await interruptible(async signal => {
  using screen = new Screen()
  await using local = DemoMesh.prepare()
  await using browser = await launchChromium()
  const page = await browser.newPage({
    viewport: { width: WIDTH, height: 1_100 },
    reducedMotion: 'reduce',
  })
  const open = async (url: string): Promise<void> => {
    await page.goto(`${url}how?token=${accessToken(await readMeshKeyFile(local.keyFile))}`)
  }
  await watchedJob(screen, local, open, signal)
  await page.getByRole('button', { name: 'recovers the job' }).first().click()
  const footer = await page.locator('footer').boundingBox()
  const picture = await page.screenshot({ clip: { x: 0, y: 0, width: WIDTH, height: footer!.y } })
  if (picture.length > BYTES_MAX)
    throw new Error(`the picture has ${picture.length} bytes, more than ${BYTES_MAX}`)
  await writeFile(PICTURE, picture)
  screen.say(`docs/page.png has ${picture.length} bytes.`)
})
