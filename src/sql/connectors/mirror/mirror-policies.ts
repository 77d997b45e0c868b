import { hash } from 'node:crypto'
import { z } from 'zod'
import type { SourceSnapshot } from '../source-snapshot.ts'
import { READ, type PresentOrigin } from './mirror-origin.ts'

/** Describes the row security of a source, which can show a mirror other rows than before although the source's are the same. */

/**
 * The tables with row security, each with what decides which rows are visible: the role, the policies for reading that apply to it or
 * to the owner of a view, and the settings that these name, such as a tenant's id.
 */
const POLICIES = String.raw`
  WITH read AS (${READ}),
  readers(name) AS (
    SELECT current_user UNION SELECT pg_get_userbyid(relowner) FROM pg_class WHERE oid IN (SELECT oid FROM read WHERE relkind = 'v'))
  SELECT name, row_security_active(oid) AS "isActive", current_user::text || ARRAY(
    SELECT ROW(polpermissive, condition, ARRAY(
      SELECT current_setting(found[1], true) FROM regexp_matches(condition, $$current_setting\('([^']+)'$$, 'g') found
    ))::text COLLATE "C"
    FROM pg_policy, pg_get_expr(polqual, polrelid) condition
    WHERE polrelid = read.oid AND polcmd IN ('r', '*')
      AND EXISTS (SELECT FROM unnest(polroles) grantee, readers WHERE grantee = 0 OR pg_has_role(readers.name, grantee, 'USAGE'))
    ORDER BY 1)::text AS rules
  FROM read WHERE relrowsecurity ORDER BY name COLLATE "C"`

const securedTable = z.object({ name: z.string(), isActive: z.boolean(), rules: z.string() })

/** Completes an origin once the rows have been read. Only then has the server locked the tables that functions read. */
export async function withPolicies(present: PresentOrigin, snapshot: SourceSnapshot): Promise<PresentOrigin> {
  const { from, isQuery } = snapshot.selection
  const tables = await snapshot.connection.rows(securedTable, POLICIES, [isQuery ? null : from])
  const secured = tables.filter(({ name, isActive }) =>
    present.planned.includes(name) ? present.secured.includes(name) : isActive,
  )
  if (secured.length === 0) return present
  return {
    ...present,
    secured: secured.map(({ name }) => name),
    policies: Object.fromEntries(secured.map(({ name, rules }) => [name, hash('sha256', rules)])),
  }
}
