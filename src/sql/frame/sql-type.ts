/** The JavaScript type of the non-null values of an SQL type, such as `string[]` for `'VARCHAR[]'`. */
export type SqlTypeValue<Type extends string> = Type extends 'VARCHAR'
  ? string
  : Type extends 'INTEGER' | 'DOUBLE'
    ? number
    : Type extends 'BIGINT'
      ? bigint
      : Type extends 'BOOLEAN'
        ? boolean
        : unknown
