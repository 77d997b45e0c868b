import { below, pick, type Random } from '../../src/base/random.ts'
import { Cursor } from '../../src/sql/statements/cursor.ts'
import { parseStatement } from '../../src/sql/statements/parse-statement.ts'
import { Script } from '../../src/sql/statements/script.ts'
import { acceptsOrRefuses, type FuzzTarget } from './target.ts'

/** Each form of statement, with a space between all tokens. */
const STATEMENTS = [
  `create or replace table t ( id bigint not null , p struct ( a int , b text [ ] ) ) partitioned by ( id )`,
  `create table if not exists "a b" as select 1 as id ; create view v ( n ) as from t`,
  `insert into t ( id , p ) values ( 1 , { 'a' : 2 } ) , ( $id , null )`,
  `with s as ( select 1 ) insert into t by name from s`,
  `update t as u set id = case when u . id > 1 then 2 end , ( a , b ) = ( 1 , 2 ) from s where s . id = $id`,
  `delete from '/t' using s where id in ( 1 , 2 ) ; truncate table t`,
  `merge into t using ( from s ) as s on t . id = s . id when matched and s . n > 0 then update set * ` +
    `when not matched then insert ( id ) values ( s . id ) when not matched by source then delete`,
  `merge into t using s using ( id ) when matched then update set n = 1 when not matched then insert *`,
  `alter table t add column if not exists n decimal ( 9 , 2 )`,
  `alter table t rename column a to b ; alter table t drop column b ; alter table t rename to u`,
  `copy ( from t ) to '/out' ( format csv , header false , delimiter ';' , partition_by ( id ) )`,
  `drop table if exists t ; vacuum t retain 24 hours dry run ; optimize t`,
  `restore table t to version as of 3`,
  `explain analyze insert into t select 1 ; describe history t ; describe t`,
].map(statement => statement.split(' '))

const UNUSUAL = [
  `'`,
  '"',
  '""',
  `''`,
  '/*',
  '--',
  '$$',
  '?',
  '$1',
  `e'\\`,
  '-1',
  '1e999',
  '\0',
  '\ud800',
  'ü',
]
const TOKENS = [...STATEMENTS.flat(), ...UNUSUAL]

/** Deletes, inserts or replaces up to three tokens, or truncates the statement. */
function mutated(random: Random, statement: readonly string[]): string {
  const tokens = [...statement]
  for (let times = below(random, 4); times > 0; times--) {
    const removed = below(random, 8) === 0 ? tokens.length : below(random, 3)
    const added = below(random, 2) === 0 ? [] : [pick(random, TOKENS)!]
    tokens.splice(below(random, tokens.length + 1), removed, ...added)
  }
  return tokens.join(' ')
}

/** A mutated script is parsed, or rejected with SQL_INVALID or SQL_REFUSED. */
export const statements: FuzzTarget = {
  name: 'statements',
  async play(random) {
    const text = mutated(random, pick(random, STATEMENTS)!)
    await acceptsOrRefuses(text, ['SQL_INVALID', 'SQL_REFUSED'], () => {
      const script = new Script(text, new Map(text.includes('$id') ? [['id', 1]] : []))
      for (const tokens of script.statements) parseStatement(new Cursor(script, tokens))
    })
  },
}
