// Turns types of the compiler into JSON Schema. It follows src/cli/frame/serialize.ts, which says how a value is printed.
import { SymbolFlags, TypeFlags } from 'typescript/sync';

/** Fields that `checkedAnswer` removes, although the type of its result still has them. */
const NOT_PRINTED = { DoctorCheck: ['fixCommand', 'hasFurtherSteps', 'isUnknown', 'isAwaited', 'cause', 'brief'] };
const LISTS = new Set(['Iterable', 'Generator', 'Set', 'ReadonlySet']);
const MAPS = new Set(['Map', 'ReadonlyMap']);
/** A longer list of values is a catalogue, such as that of the refusals. It has a page of its own, and keeps growing. */
const MOST_VALUES = 16;
const ABSENT = TypeFlags.Undefined | TypeFlags.Void | TypeFlags.Never;

const alternatives = (type) => (type.isUnionType() ? type.getTypes() : [type]);
const parts = (type) => (type.isIntersectionType() ? type.getTypes() : [type]);
const isObject = (type) => parts(type).every((part) => part.isObjectType());
const byText = (a, b) => (JSON.stringify(a) < JSON.stringify(b) ? -1 : 1);
const byValue = (a, b) => (typeof a === 'number' && typeof b === 'number' ? a - b : byText(a, b));
const distinct = (values) => [...new Map(values.map((value) => [JSON.stringify(value), value])).values()];

function primitivesOf(type) {
  const has = (flags) => parts(type).some((part) => part.flags & flags);
  if (has(TypeFlags.Null)) return ['null'];
  if (has(TypeFlags.StringLike)) return ['string'];
  if (has(TypeFlags.NumberLike)) return ['number'];
  if (has(TypeFlags.BooleanLike)) return ['boolean'];
  if (has(TypeFlags.BigIntLike)) return ['number', 'string'];
  return has(TypeFlags.NonPrimitive) ? ['object'] : ['null', 'boolean', 'number', 'string', 'array', 'object'];
}

function primitiveSchema(types) {
  const names = [...new Set(types.flatMap(primitivesOf))].sort(
    (a, b) => (a === 'null') - (b === 'null') || byText(a, b),
  );
  const valueOf = (type) => (type.flags & TypeFlags.Null ? null : type.isLiteralType() ? type.value : undefined);
  const values = distinct(types.map(valueOf)).sort(byValue);
  const isWhole = values.every((value) => value === null) || (values.includes(true) && values.includes(false));
  const isOpen = values.includes(undefined) || values.length > MOST_VALUES;
  return isWhole || isOpen ? { type: names.length === 1 ? names[0] : names } : { enum: values };
}

/** Collects the definitions of named types, to which the schemas that it returns refer. */
export class SchemaWriter {
  definitions = {};
  #names = new Map();
  #checker;

  constructor(checker) {
    this.#checker = checker;
  }

  describe(type) {
    if (type.flags & (TypeFlags.Any | TypeFlags.Unknown)) return {};
    return this.describeAnyOf(alternatives(type));
  }

  describeAnyOf(types) {
    const present = types.flatMap(alternatives).filter(({ flags }) => !(flags & ABSENT));
    const primitives = present.filter((type) => !isObject(type));
    const objects = distinct(present.filter(isObject).map((type) => this.#describeObject(type))).sort(byText);
    const forms = [...objects, ...(primitives.length === 0 ? [] : [primitiveSchema(primitives)])];
    return forms.length === 0 ? false : forms.length === 1 ? forms[0] : { anyOf: forms };
  }

  #describeObject(type) {
    const checker = this.#checker;
    const symbol = type.getSymbol()?.name;
    if (symbol === 'Date') return { type: 'string' };
    if (type.isObjectType() && (checker.isArrayLikeType(type) || LISTS.has(symbol))) {
      const items = type.getNumberIndexType() ?? checker.getTypeArguments(type)[0];
      return { type: 'array', items: this.describe(items) };
    }
    if (MAPS.has(symbol))
      return { type: 'object', additionalProperties: this.describe(checker.getTypeArguments(type)[1]) };
    const isGeneric = type.getAliasSymbol() !== undefined && type.getAliasTypeArguments().length > 0;
    const title = isGeneric ? undefined : (type.getAliasSymbol()?.name ?? symbol);
    if (title === undefined || title.startsWith('__')) return this.describeFields(type);
    if (!this.#names.has(type.id)) {
      let name = title;
      for (let count = 2; name in this.definitions; count++) name = `${title}${count}`;
      // The name is taken first, because a type may refer to itself.
      this.#names.set(type.id, name);
      this.definitions[name] = {};
      this.definitions[name] = this.describeFields(type);
    }
    return { $ref: `#/$defs/${this.#names.get(type.id)}` };
  }

  describeFields(type) {
    const checker = this.#checker;
    const hidden = NOT_PRINTED[type.getSymbol()?.name] ?? [];
    const [properties, required] = [{}, []];
    for (const field of checker.getPropertiesOfType(type)) {
      const value = checker.getTypeOfSymbol(field);
      const isFunction = alternatives(value).some((form) => form.isObjectType() && form.getCallSignatures().length > 0);
      const isSymbol = field.name.startsWith('__@');
      const schema = hidden.includes(field.name) || isFunction || isSymbol ? false : this.describe(value);
      if (schema === false) continue;
      const description = field.getDocumentationComment(checker).replaceAll(/\s+/g, ' ');
      properties[field.name] = description === '' ? schema : { description, ...schema };
      const isOptional = field.flags & SymbolFlags.Optional || alternatives(value).some(({ flags }) => flags & ABSENT);
      if (!isOptional) required.push(field.name);
    }
    const others = type.getStringIndexType() ?? type.getNumberIndexType();
    return {
      type: 'object',
      ...(Object.keys(properties).length === 0 ? {} : { properties }),
      ...(required.length === 0 ? {} : { required }),
      ...(others === undefined ? {} : { additionalProperties: this.describe(others) }),
    };
  }
}
