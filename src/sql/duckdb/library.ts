import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import type * as DuckDB from '@duckdb/node-api'
import type * as Bindings from '@duckdb/node-bindings'
import { ShoalError } from '../../base/errors.ts'
import { checkPrivateMembers } from '../../base/process/private-interfaces.ts'
import { DUCKDB_PACKAGE } from '../../rdd/plan/fragment.ts'

/** @internal Like all that names a type of DuckDB: the package's declarations must compile without it. */
export type Library = typeof DuckDB

/** The tested minor version. Others have other syntax trees, which `sql/parser` would misread. */
const TESTED_VERSION = '1.5'
const INSTALL_ADVICE = `run \`npm install ${DUCKDB_PACKAGE}@1.5.6-r.1\` where Shoal is installed`

const require = createRequire(import.meta.url)
const UTF8 = new TextDecoder('utf-8', { ignoreBOM: true })

/** The version of DuckDB that is installed beside Shoal, such as '1.5.6', found without loading it. */
export function duckdbVersion(): string | undefined {
  try {
    const { version } = require(`${DUCKDB_PACKAGE}/package.json`) as { version: string }
    return version.replace(/-r\.\d+$/, '')
  } catch {
    return undefined
  }
}

/**
 * Loads DuckDB. It is required rather than imported, because an import would scan each of its files for names first.
 * @param wanted The version that a query was planned with. @default any
 * @throws PACKAGE_MISSING, also for an untested version
 * @internal
 */
export function loadLibrary(wanted?: string): Library {
  const have = duckdbVersion()
  const details = { package: DUCKDB_PACKAGE, peer: '', ...(wanted && { wanted }), ...(have && { have }) }
  if (wanted !== undefined && have !== undefined && have !== wanted) {
    throw new ShoalError(
      'PACKAGE_MISSING',
      details,
      `the query was planned with DuckDB ${wanted}, and no peer has that version (the last one asked has ${have}): ` +
        `install the same version of ${DUCKDB_PACKAGE} for your program and the peers`,
    )
  }
  if (have !== undefined && !have.startsWith(`${TESTED_VERSION}.`)) {
    const text = `SQL needs DuckDB ${TESTED_VERSION}, and is not tested with the installed ${have}: ${INSTALL_ADVICE}`
    throw new ShoalError('PACKAGE_MISSING', details, text)
  }
  let library: Library
  try {
    library = require('@duckdb/node-api') as Library
  } catch (cause) {
    const where = wanted === undefined ? 'on this machine' : 'on the peers'
    const text = `SQL needs DuckDB, which cannot be loaded ${where}: ${INSTALL_ADVICE}`
    throw new ShoalError('PACKAGE_MISSING', details, text, { cause })
  }
  keepByteOrderMarks()
  return library
}

/** The library's own decoder drops U+FEFF from the start of every string. */
function keepByteOrderMarks(): void {
  const path = join(dirname(require.resolve(DUCKDB_PACKAGE)), 'vectors', 'dataAccessors.js')
  const accessors: object = require.cache[path]?.exports ?? {}
  checkPrivateMembers(DUCKDB_PACKAGE, accessors, ['textDecoder'])
  Object.assign(accessors, { textDecoder: UTF8 })
}

/** DuckDB's C API. It is resolved from the library, whose handles another installed copy would not accept. @internal */
export function loadBindings(): typeof Bindings {
  return createRequire(require.resolve(DUCKDB_PACKAGE))('@duckdb/node-bindings') as typeof Bindings
}
