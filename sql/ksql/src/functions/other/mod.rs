//! Uncategorised functions: `AS_VALUE` and `GEO_DISTANCE`.

use tidemill_sql_core::value::Value;

use super::overload::{double, failure, generic, mismatch, string};
use super::signature::{EvaluationError, Function, Outcome, Overload, ParameterKind};

pub(super) const FUNCTIONS: &[Function] = &[
    Function {
        name: "AS_VALUE",
        description: "Copies a key column into the record's value. It has an effect only in a projection.",
        overloads: &[Overload::plain(&[generic("keyColumn")], ParameterKind::Generic('T'), |values| {
            values.first().cloned().map_or_else(|| mismatch(values), Ok)
        })],
    },
    Function {
        name: "GEO_DISTANCE",
        description: "Returns the great-circle distance between two points given as latitude and longitude \
                      in degrees. The result is in kilometers, or in miles if units is 'MI'.",
        overloads: &[
            Overload::strict(
                &[double("lat1"), double("lon1"), double("lat2"), double("lon2")],
                ParameterKind::Double,
                geo_distance,
            ),
            Overload::plain(
                &[double("lat1"), double("lon1"), double("lat2"), double("lon2"), string("units")],
                ParameterKind::Double,
                geo_distance,
            ),
        ],
    },
];

fn geo_distance(values: &[Value]) -> Outcome {
    let [latitude, longitude, other_latitude, other_longitude, unit @ ..] = values else {
        return mismatch(values);
    };
    let degrees = [latitude, longitude, other_latitude, other_longitude].map(Value::as_double);
    let [Some(latitude), Some(longitude), Some(other_latitude), Some(other_longitude)] = degrees else {
        return Ok(Value::Null);
    };
    if latitude.abs() > 90.0 || other_latitude.abs() > 90.0 {
        return failure(
            "valid latitude values for GeoDistance function are in the range of -90 to 90 decimal degrees",
        );
    }
    if longitude.abs() > 180.0 || other_longitude.abs() > 180.0 {
        return failure(
            "valid longitude values for GeoDistance function are in the range of -180 to +180 decimal degrees",
        );
    }
    // The haversine formula, with the mean radius of the earth.
    let half_sine_squared = |degrees: f64| (degrees.to_radians() / 2.0).sin().powi(2);
    let meridians = latitude.to_radians().cos() * other_latitude.to_radians().cos();
    let chord = half_sine_squared(other_latitude - latitude)
        + half_sine_squared(other_longitude - longitude) * meridians;
    Ok(Value::Double(2.0 * chord.sqrt().asin() * earth_radius(unit.first())?))
}

fn earth_radius(unit: Option<&Value>) -> Result<f64, EvaluationError> {
    let Some(Value::String(unit)) = unit else { return Ok(6371.0) };
    match unit.trim().to_lowercase().as_str() {
        "" | "km" | "kilometer" | "kilometers" | "kilometre" | "kilometres" => Ok(6371.0),
        "mi" | "mile" | "miles" => Ok(3959.0),
        _ => Err(EvaluationError(format!(
            "GeoDistance function units parameter must be miles or kilometers, not '{unit}'"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::check;

    #[test]
    fn as_value_and_geo_distance_are_evaluated() {
        check(&[
            ("AS_VALUE('a')", "'a'"),
            ("ROUND(GEO_DISTANCE(37.4439, -122.1663, 51.5257, -0.1122), 1)", "8.6347E3"),
            ("ROUND(GEO_DISTANCE(37.4439, -122.1663, 51.5257, -0.1122, ' Miles '), 1)", "5.3657E3"),
            ("GEO_DISTANCE(0, 0, 0, 0, CAST(NULL AS STRING))", "0E0"),
            ("GEO_DISTANCE(0, 0, CAST(NULL AS DOUBLE), 0)", "NULL"),
            (
                "GEO_DISTANCE(0, 0, 0, 0, 'yards')",
                "error: GeoDistance function units parameter must be miles or kilometers, not 'yards'",
            ),
            (
                "GEO_DISTANCE(91, 0, 0, 0)",
                "error: valid latitude values for GeoDistance function are in the range of -90 to 90 decimal degrees",
            ),
        ]);
    }
}
