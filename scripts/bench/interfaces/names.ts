import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Command } from 'commander'
import { program } from '../../../src/cli/main.ts'
import { OPERATIONS } from '../../../src/web/webhdfs/operations.ts'
import { subcommands } from '../../docs/reference/commands.ts'
import { servedRoutes } from '../../docs/reference/routes.ts'

const API_PAGES = join(import.meta.dirname, '../../../docs/reference/api/*.md')

/** The types whose members read or write data. `FrameActions` has those of a DataFrame, except for its statistics. */
const OWNERS = /^(Mesh|FileSystem|RDD|Table|FrameActions|FrameReader|DetachedActions|DetachedJob)\./

/** Every command, route, action, source and sink, named as in the reference. */
export function interfaceNames(): string[] {
  return [...commandNames(program(), 'shoal'), ...routeNames(), ...memberNames()]
}

function commandNames(parent: Command, path: string): string[] {
  return subcommands(parent).flatMap(command => {
    const name = `${path} ${command.name()}`
    return [name, ...commandNames(command, name)]
  })
}

function routeNames(): string[] {
  const names = servedRoutes().flatMap(({ method, path, usage = path }) =>
    path.startsWith('/webhdfs/')
      ? Object.keys(OPERATIONS[method]).map(operation => `WebHDFS ${operation}`)
      : [`${method} ${usage.replace(/\?.*/, '')}`],
  )
  return [...new Set(names)]
}

/** TypeDoc takes long to list the members, and `npm run reference -- --check` keeps its pages current. */
function memberNames(): string[] {
  const sections = globSync(API_PAGES).flatMap(page => readFileSync(page, 'utf8').split(/^##+ `?/m))
  return sections.flatMap(section => {
    const name = section.slice(0, section.indexOf('`'))
    const isTransformation = name.startsWith('RDD.') && /\bLazy\b/.test(section)
    const isFrameAction = name.startsWith('DataFrame.') && /\bAn\s+action\b/.test(section)
    return (OWNERS.test(name) && !isTransformation) || isFrameAction ? [name] : []
  })
}
