//! Converts the geometric types of Postgres and PostGIS to the structs of `io.debezium.data.geometry`.
//!
//! Shapes made of points are encoded as little-endian WKB (the OGC's well-known binary): `01`, the type
//! (uint32), then for a line string the number of points (uint32) and two doubles per point. For a polygon
//! the number of rings comes before that.

use bytes::Bytes;
use tidemill_connect_api::{Schema, SchemaKind, Value};

const POINT: u32 = 1;
const LINE_STRING: u32 = 2;
const POLYGON: u32 = 3;

/// A geometric type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum GeometricType {
    Point,
    Line,
    LineSegment,
    Box,
    Path,
    Polygon,
    Circle,
    /// PostGIS' `geometry`.
    Geometry,
    /// PostGIS' `geography`.
    Geography,
}

impl GeometricType {
    /// Finds a shape by the name of its type.
    pub(super) fn of_type(name: &str) -> Option<Self> {
        Some(match name {
            "point" => Self::Point,
            "line" => Self::Line,
            "lseg" => Self::LineSegment,
            "box" => Self::Box,
            "path" => Self::Path,
            "polygon" => Self::Polygon,
            "circle" => Self::Circle,
            "geometry" => Self::Geometry,
            "geography" => Self::Geography,
            _ => return None,
        })
    }

    /// Returns the schema of its values.
    pub(crate) fn schema(self) -> Schema {
        let number = || Schema::new(SchemaKind::Float64);
        let bytes = || Schema::new(SchemaKind::Bytes);
        let srid = || Schema::new(SchemaKind::Int32).optional();
        let named = |schema: Schema, name: &str, version, doc: &str| {
            let name = format!("io.debezium.data.geometry.{name}");
            Schema { doc: Some(doc.into()), ..schema.named(&name).versioned(version) }
        };
        match self {
            Self::Point => {
                let fields =
                    [("x", number()), ("y", number()), ("wkb", bytes().optional()), ("srid", srid())];
                named(Schema::of_fields(fields), "Point", 1, "Geometry (POINT)")
            }
            Self::Line => {
                let fields = [("a", number()), ("b", number()), ("c", number())];
                named(Schema::of_fields(fields), "Line", 1, "Geometry (LINE)").optional()
            }
            Self::Circle => {
                let fields = [("center", Self::Point.schema()), ("radius", number())];
                named(Schema::of_fields(fields), "Circle", 1, "Geometry (CIRCLE)").optional()
            }
            Self::Geography => {
                let fields = [("wkb", bytes()), ("srid", srid())];
                named(Schema::of_fields(fields), "Geography", 1, "Geography")
            }
            Self::LineSegment | Self::Box | Self::Path | Self::Polygon | Self::Geometry => {
                let text = || Schema::new(SchemaKind::String).into();
                let extensions = Schema::new(SchemaKind::Map(text(), text())).optional();
                let fields = [("wkb", bytes()), ("srid", srid()), ("extensions", extensions)];
                named(Schema::of_fields(fields), "Geometry", 2, "Geometry").optional()
            }
        }
    }

    /// Returns the text of a minimal shape, used in place of a missing value.
    pub(crate) fn any(self) -> &'static str {
        match self {
            Self::Point => "(0,0)",
            Self::Line => "{0,1,0}",
            Self::LineSegment => "[(0,0),(1,0)]",
            Self::Box => "(0,0),(1,1)",
            Self::Path => "[(0,0),(1,0)]",
            Self::Polygon => "((0,0),(1,0),(0,1))",
            Self::Circle => "<(0,0),0>",
            Self::Geometry | Self::Geography => "010700000000000000",
        }
    }

    /// Parses a value.
    pub(crate) fn read(self, text: &str) -> Option<Value> {
        if matches!(self, Self::Geometry | Self::Geography) {
            return self.read_postgis(text);
        }
        let numbers =
            text.split(['(', ')', '[', ']', '{', '}', '<', '>', ',']).filter(|part| !part.is_empty());
        let numbers: Vec<f64> = numbers.map(|part| part.trim().parse().ok()).collect::<Option<_>>()?;
        let (points, rest) = numbers.as_chunks::<2>();
        if !rest.is_empty() && !matches!(self, Self::Line | Self::Circle) {
            return None;
        }
        let shape = |wkb, more: &[(&str, &str)]| {
            let extensions = more.iter().map(|(key, value)| (Value::from(*key), Value::from(*value)));
            Value::Struct(vec![Value::Bytes(wkb), Value::Null, Value::Map(extensions.collect())])
        };
        Some(match (self, points) {
            (Self::Point, [point]) => point_value(*point),
            (Self::Line, [[a, b]]) => Value::Struct([*a, *b, *rest.first()?].map(Value::Float64).to_vec()),
            (Self::Circle, [center]) => {
                Value::Struct(vec![point_value(*center), Value::Float64(*rest.first()?)])
            }
            (Self::LineSegment, [_, _]) => shape(wkb(LINE_STRING, points), &[("type", "lseg")]),
            (Self::Box, [[x1, y1], [x2, y2]]) => {
                let ring = [[*x1, *y1], [*x1, *y2], [*x2, *y2], [*x2, *y1], [*x1, *y1]];
                shape(wkb(POLYGON, &ring), &[("type", "box")])
            }
            (Self::Path, [_, ..]) => {
                let closed = if text.starts_with('[') { "false" } else { "true" };
                shape(wkb(LINE_STRING, points), &[("type", "path"), ("closed", closed)])
            }
            (Self::Polygon, [first, ..]) => {
                let mut ring = points.to_vec();
                if points.last() != Some(first) {
                    ring.push(*first);
                }
                shape(wkb(POLYGON, &ring), &[("type", "polygon")])
            }
            _ => return None,
        })
    }

    /// Parses PostGIS's hex-encoded extended WKB. A flag in the type field indicates that an SRID follows.
    fn read_postgis(self, text: &str) -> Option<Value> {
        const HAS_SRID: u32 = 0x2000_0000;
        let bytes = hexadecimal(text)?;
        let order = *bytes.first()?;
        let number = |at: usize| bytes.get(at..at + 4)?.first_chunk::<4>();
        let read = |bytes: &[u8; 4]| {
            if order == 0 { u32::from_be_bytes(*bytes) } else { u32::from_le_bytes(*bytes) }
        };
        let srid = if read(number(1)?) & HAS_SRID == 0 {
            Value::Null
        } else {
            Value::Int32(read(number(5)?).cast_signed())
        };
        let mut fields = vec![Value::Bytes(bytes), srid];
        if self == Self::Geometry {
            fields.push(Value::Null);
        }
        Some(Value::Struct(fields))
    }
}

fn point_value(point: [f64; 2]) -> Value {
    let [x, y] = point.map(Value::Float64);
    Value::Struct(vec![x, y, Value::Bytes(wkb(POINT, &[point])), Value::Null])
}

fn wkb(kind: u32, points: &[[f64; 2]]) -> Bytes {
    let mut bytes = vec![1];
    bytes.extend(kind.to_le_bytes());
    if kind == POLYGON {
        bytes.extend(1_u32.to_le_bytes());
    }
    if kind != POINT {
        bytes.extend(u32::try_from(points.len()).unwrap_or(u32::MAX).to_le_bytes());
    }
    bytes.extend(points.iter().flatten().flat_map(|number| number.to_le_bytes()));
    bytes.into()
}

/// Decodes hex digits.
pub(super) fn hexadecimal(text: &str) -> Option<Bytes> {
    hex::decode(text).ok().map(Bytes::from)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ALL: [GeometricType; 9] = [
        GeometricType::Point,
        GeometricType::Line,
        GeometricType::LineSegment,
        GeometricType::Box,
        GeometricType::Path,
        GeometricType::Polygon,
        GeometricType::Circle,
        GeometricType::Geometry,
        GeometricType::Geography,
    ];

    #[test]
    fn every_shape_has_values_that_fit_its_schema() {
        for shape in ALL {
            let value = shape.read(shape.any()).unwrap_or_else(|| panic!("{shape:?}"));
            assert_eq!(value.check(&shape.schema()), Ok(()), "{shape:?}");
            assert_eq!(shape.read("(1,x)"), None, "{shape:?}");
            assert_eq!(shape.read(""), None, "{shape:?}");
        }
    }

    #[test]
    fn a_point_has_both_coordinates_and_wkb() {
        let Some(Value::Struct(fields)) = GeometricType::Point.read("(1,1)") else { panic!("no point") };
        let one = Value::Float64(1.0);
        let wkb = hexadecimal("0101000000000000000000f03f000000000000f03f").map(Value::Bytes).unwrap();
        assert_eq!(fields, [one.clone(), one, wkb, Value::Null]);
    }

    #[test]
    fn the_coordinate_system_is_read_from_postgis() {
        let text = "0101000020730C00001C7C613255DE6540787AA52C435C42C0";
        let Some(Value::Struct(fields)) = GeometricType::Geometry.read(text) else { panic!("no geometry") };
        assert_eq!(fields[1], Value::Int32(3187));
    }
}
