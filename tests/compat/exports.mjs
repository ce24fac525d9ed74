// Prints the exports of the TypeScript package in a directory as facts. Each member, parameter and alternative of a
// union is a fact of its own, so that more can be added.
import { createRequire } from 'node:module';
import { basename, join } from 'node:path';

const dir = process.argv[2];
const require = createRequire(join(dir, 'package.json'));
const ts = require('typescript');
const entries = Object.entries(require('./package.json').exports)
  .map(([path, files]) => [join('evald', path), join(dir, 'src', basename(files.import, '.js') + '.ts')]);
const { options } = ts.convertCompilerOptionsFromJson(require('./tsconfig.json').compilerOptions, dir);
const program = ts.createProgram(entries.map(([, file]) => file), { ...options, typeRoots: [join(dir, 'node_modules/@types')] });
const checker = program.getTypeChecker();

const fact = (name, value = '') => console.log(`${name}\t${value}`);
const own = (symbol) => symbol?.declarations?.some((d) => !d.getSourceFile().fileName.includes('/node_modules/'));
const optional = (symbol) => symbol.flags & ts.SymbolFlags.Optional;
const hidden = (symbol) => symbol.name.startsWith('#') || symbol.getJsDocTags().some((tag) => tag.name === 'internal') ||
  symbol.declarations.some((d) => ts.getCombinedModifierFlags(d) & ts.ModifierFlags.NonPublicAccessibilityModifier);
const anonymous = (type) => !type.aliasSymbol && type.objectFlags & ts.ObjectFlags.Anonymous;
const properties = (type) => type.getProperties().filter((p) => own(p) && !hidden(p));

// A named type is described where it is exported, an anonymous one where it is used.
function use(name, type) {
  if (type.isUnion() && !type.aliasSymbol && type.types.some(anonymous) || anonymous(type)) return describe(name, type);
  const [inner] = ['Promise', 'Array', 'ReadonlyArray'].includes(type.symbol?.name) ? checker.getTypeArguments(type) : [];
  if (inner) return use(`${name}<${type.symbol.name}>`, inner);
  const text = checker.typeToString(type, undefined, ts.TypeFormatFlags.NoTruncation);
  for (const alternative of /[<({]/.test(text) ? [text] : text.split(' | ')) fact(`${name}: ${alternative}`);
}

function describe(name, type) {
  if (type.isUnionOrIntersection()) return type.types.forEach((t) => use(name, t));
  if (!own(type.symbol)) return fact(`${name}: ${checker.typeToString(type)}`);
  for (const p of properties(type)) {
    use(`${name}.${checker.symbolToString(p)}${optional(p) ? '?' : ''}`, checker.getTypeOfSymbol(p));
  }
  for (const signature of [...type.getCallSignatures(), ...type.getConstructSignatures()]) {
    if (signature.getJsDocTags().some((tag) => tag.name === 'internal')) continue;
    const needed = [];
    signature.parameters.forEach((p, i) => {
      const parameter = checker.getTypeOfSymbol(p), given = checker.getNonNullableType(parameter);
      use(`${name}(${i})`, parameter);
      if (!checker.isOptionalParameter(p.valueDeclaration)) needed.push(i);
      if (!given.isClass()) needed.push(...properties(given).filter((f) => !optional(f)).map((f) => `${i}.${f.name}`).sort());
    });
    fact(`${name} requires (${needed.join(' ')})`);
    use(`${name}()`, signature.getReturnType());
  }
}

function exportsOf(owner, module) {
  for (const exported of checker.getExportsOfModule(module)) {
    const name = `${owner}.${exported.name}`;
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    fact(name, symbol.flags & ts.SymbolFlags.Value && !exported.declarations.some(ts.isTypeOnlyExportDeclaration) ? 'value' : 'type');
    if (symbol.flags & ts.SymbolFlags.Module) exportsOf(name, symbol);
    else if (symbol.flags & ts.SymbolFlags.Value) use(name, checker.getBaseTypeOfLiteralType(checker.getTypeOfSymbol(symbol)));
    if (symbol.flags & ts.SymbolFlags.Type) describe(name, checker.getDeclaredTypeOfSymbol(symbol));
  }
}

for (const [name, file] of entries) exportsOf(name, checker.getSymbolAtLocation(program.getSourceFile(file)));
