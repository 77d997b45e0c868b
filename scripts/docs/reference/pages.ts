import { commandsPage } from './commands.ts'
import { constantsPage } from './constants.ts'
import { errorsPage } from './errors.ts'
import { metricsPage } from './metrics.ts'
import { routesPage } from './routes.ts'

/** The pages of the manual that are generated from the source, as Markdown by file name. */
export async function referencePages(): Promise<Map<string, string>> {
  return new Map([
    ['commands.md', commandsPage()],
    ['errors.md', errorsPage()],
    ['routes.md', routesPage()],
    ['metrics.md', await metricsPage()],
    ['constants.md', await constantsPage()],
  ])
}
